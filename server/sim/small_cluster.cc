#include "server/sim/small_cluster.h"

#include <algorithm>

namespace fairlead::sim {

SmallCluster::SmallCluster(const char* name, uint64_t seed, const ClusterConfig& config, bool trace, SeedResult& result)
    : name_(name), result_(result), cluster_(seed, config, &result.counters) {
  cluster_.trace = trace;
  if (trace) cluster_.world().set_log(io::LogLevel::kDebug, true);
  cluster_.on_gave_up = [this](const Cluster::GaveUp& g) { fail("a member exited: " + g.why.to_string()); };
}

void SmallCluster::start_members() {
  cluster_.world().heal_all_links();
  for (size_t m = 0; m < kMembers; ++m) cluster_.start(m);
  expect("the members did not agree on a leader and its log", [this] { return pending_ == 0 && settled(); });
}

void SmallCluster::finish() {
  result_.hash ^= cluster_.world().scheduler().trace_hash();
  result_.events += cluster_.world().scheduler().events_run();
}

void SmallCluster::grant(int64_t id, int64_t ttl) {
  cluster_.in_turn(leader_, [id, ttl, done = track("a grant")](node::Node& node) {
    node.lessor().grant(id, ttl, [done](const Status& status, const mvcc::ApplyResult*) { done(status); });
  });
  expect("a lease was not granted", [this] { return pending_ == 0 && settled(); });
}

node::Done SmallCluster::track(const char* request) {
  ++pending_;
  return [this, request](const Status& status) {
    --pending_;
    if (!status.is_ok()) fail(std::string(request) + " failed: " + status.to_string());
  };
}

void SmallCluster::set_link(size_t a, size_t b, bool up) {
  cluster_.world().set_link(cluster_.host(a), cluster_.host(b), up);
  cluster_.world().set_link(cluster_.host(b), cluster_.host(a), up);
}

void SmallCluster::isolate(size_t member) {
  for (size_t other = 0; other < kMembers; ++other)
    if (other != member) set_link(member, other, false);
}

bool SmallCluster::settled() {
  if (cluster_.leader() < 0) return false;
  leader_ = static_cast<size_t>(cluster_.leader());
  const raft::Raft& leader = cluster_.node(leader_)->raft();
  for (size_t m = 0; m < kMembers; ++m) {
    const node::Node* node = cluster_.node(m);
    if (!node || !node->published() || node->raft().leader() != leader.id() || node->applied() != leader.last_index())
      return false;
  }
  return true;
}

Term SmallCluster::term() {
  Term highest;
  for (size_t m = 0; m < kMembers; ++m)
    if (const node::Node* node = cluster_.node(m)) highest = std::max(highest, node->raft().term());
  return highest;
}

bool SmallCluster::wait(io::Nanos limit, const std::function<bool()>& condition) {
  for (const io::Nanos end = cluster_.now() + limit; ok() && cluster_.now() < end;) {
    if (condition()) return true;
    cluster_.world().run_for(5 * io::kMillisecond);
  }
  return false;
}

void SmallCluster::expect(const char* otherwise, const std::function<bool()>& condition) {
  if (!wait(120 * io::kSecond, condition)) fail(otherwise);
}

void SmallCluster::fail(const std::string& what) {
  if (ok())
    result_.wrong = name_ + (", at " + std::to_string(static_cast<double>(cluster_.now()) / 1e9)) + " s: " + what;
}

}  // namespace fairlead::sim
