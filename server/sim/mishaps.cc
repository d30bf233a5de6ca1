#include "server/sim/mishaps.h"

#include <memory>

#include "server/sim/v2_load.h"

namespace fairlead::sim {
namespace {

using io::kMillisecond;
using io::kSecond;

constexpr const char* kVolume = "/vol";
constexpr io::Nanos kSoon = 60 * kSecond;       // a healthy cluster serves within this time
constexpr io::Nanos kRepaired = 300 * kSecond;  // the repair backoff grows to a minute
constexpr size_t kCloneMachine = kMembers;      // has no member of its own here

}  // namespace

ClusterConfig Mishap::choose_config(uint64_t seed) {
  io::sim::Prng prng(seed ^ 0x315A9);
  ClusterConfig c;
  c.heartbeat = prng.between(20, 100) * kMillisecond;
  c.election = c.heartbeat * prng.between(5, 10);
  c.value_cache_bytes = 1 << 10;
  return c;
}

Mishap::Mishap(uint64_t seed, bool trace, Counters* counters)
    : trace_(trace), counters_(counters), prng_(seed ^ 0x315A9A9), cluster_(seed, choose_config(seed), counters) {
  cluster_.trace = trace;
  if (trace) cluster_.world().set_log(io::LogLevel::kDebug, true);
  cluster_.on_gave_up = [this](const Cluster::GaveUp& g) { fatal_errors_[g.member] = g.why.to_string(); };
  if (v2::kind_of(seed) != v2::Kind::kNone) v2_ = std::make_unique<v2::Connection>(v2::add_client_machine(cluster_));
}

Mishap::~Mishap() = default;

std::string Mishap::run() {
  form_cluster();
  write(20);
  if (!failure_.empty()) return failure_;
  switch (prng_.below(4)) {
    case 0:
      start_duplicate_member();
      break;
    case 1:
      restore_all_copies();
      break;
    case 2:
      forced_new_cluster();
      break;
    default:
      corrupt_leader();
  }
  return failure_;
}

void Mishap::fail(const std::string& what) {
  if (failure_.empty())
    failure_ = "mishap, at " + std::to_string(static_cast<double>(cluster_.now()) / 1e9) + " s: " + what;
}

bool Mishap::wait(io::Nanos limit, const std::function<bool()>& condition) {
  const io::Nanos end = cluster_.now() + limit;
  while (!condition()) {
    if (cluster_.now() >= end) return false;
    cluster_.world().run_for(10 * kMillisecond);
  }
  return true;
}

void Mishap::form_cluster() {
  for (size_t m = 0; m < kMembers; ++m) cluster_.start(m);
  const bool formed = wait(kSoon, [this] {
    for (size_t m = 0; m < kMembers; ++m) {
      const node::Node* node = cluster_.node(m);
      if (node == nullptr || !node->published() || node->state().feature_level() != state::kLevelNewest) return false;
    }
    return cluster_.leader() >= 0;
  });
  if (!formed) fail("the members did not form a cluster");
}

void Mishap::stop_all() {
  for (size_t m = 0; m < kMembers; ++m) cluster_.end(m, io::sim::End::kKill);
}

// The last writes may have been acknowledged by the two others.
void Mishap::catch_up(size_t member) {
  Index committed;
  for (size_t m = 0; m < kMembers; ++m)
    if (const node::Node* node = cluster_.node(m)) committed = std::max(committed, node->raft().commit());
  if (!wait(kSoon, [&] { return cluster_.node(member) && cluster_.node(member)->raft().durable_index() >= committed; }))
    fail(Cluster::name(member) + " does not catch up");
}

void Mishap::isolate(size_t member) {
  for (size_t other = 0; other < kMachines; ++other) {
    if (other == member) continue;
    cluster_.world().set_link(cluster_.host(member), cluster_.host(other), false);
    cluster_.world().set_link(cluster_.host(other), cluster_.host(member), false);
  }
}

bool Mishap::put(size_t member, const std::string& key) {
  if (cluster_.node(member) == nullptr) return false;
  auto reply = std::make_shared<int>(0);
  const std::string value = "value of " + key + std::string(prng_.below(2000), '.');
  if (v2_ && key.back() % 2 == 0) return put_v2(member, key, "value-of-" + key);
  cluster_.in_turn(member, [key, value, reply](node::Node& node) {
    mvcc::PutRequest request;
    request.key = key;
    request.value = value;
    node.propose(request,
                 [reply](const Status& status, const mvcc::ApplyResult*) { *reply = status.is_ok() ? 1 : -1; });
  });
  if (!wait(10 * kSecond, [&] { return *reply != 0; }) || *reply < 0) return false;
  acknowledged_[key] = value;
  return true;
}

void Mishap::write(size_t keys) {
  for (size_t i = 0; i < keys; ++i) {
    const std::string key = "k" + std::to_string(1'000'000 + next_key_++);
    if (!wait(kSoon, [&] { return put(random_member(), key); })) return fail("a write is never acknowledged");
  }
}

bool Mishap::read(size_t member, bool serializable, std::map<std::string, std::string>& found) {
  struct Reply {
    bool here = false;
    bool ok = false;
    std::map<std::string, std::string> kvs;
  };
  auto reply = std::make_shared<Reply>();
  cluster_.in_turn(member, [serializable, reply](node::Node& node) {
    mvcc::RangeRequest request;
    request.key = "k";
    request.range_end = "l";
    request.serializable = serializable;
    node.reads().range(state::Caller::cluster(), Bytes(), request,
                       [reply](const Status& status, const mvcc::RangeResult* range) {
                         reply->here = true;
                         reply->ok = status.is_ok();
                         if (!reply->ok) return;
                         for (const auto& kv : range->kvs.items)
                           reply->kvs[std::string(kv.key)] = std::string(kv.value);
                       });
  });
  if (!wait(10 * kSecond, [&] { return reply->here; }) || !reply->ok) return false;
  found = std::move(reply->kvs);
  return !v2_ || read_v2(member, serializable, found);
}

bool Mishap::put_v2(size_t member, const std::string& key, const std::string& value) {
  v2::Request request;
  request.method = "PUT";
  request.path = "/" + key;
  request.value = value;
  if (!request_v2(member, request)) return false;
  acknowledged_[key] = value;
  return true;
}

bool Mishap::read_v2(size_t member, bool serializable, std::map<std::string, std::string>& found) {
  v2::Request request;
  request.quorum = !serializable;
  const std::optional<v2::Reply> reply = request_v2(member, request);
  if (!reply) return false;
  for (const v2::Node& node : reply->listing)
    if (!node.dir) found[node.path.substr(1)] = node.value;
  return true;
}

std::optional<v2::Reply> Mishap::request_v2(size_t member, const v2::Request& request) {
  std::optional<v2::Reply> reply;
  bool ended = false;
  v2_->send_request(Cluster::client_address(member), request, [&](v2::Response& response, bool over) {
    if (response.complete) reply = v2::parse_reply(response.body);
    ended = over;
  });
  wait(10 * kSecond, [&] { return ended; });
  v2_->close();
  return reply && reply->error == 0 ? reply : std::nullopt;
}

void Mishap::must_serve(size_t member, const char* when) {
  const std::string key = "k" + std::to_string(1'000'000 + next_key_++);
  if (!wait(kSoon, [&] { return put(member, key); }))
    return fail(Cluster::name(member) + " serves no writes " + when + "; " + fatal_errors_[member]);
  std::map<std::string, std::string> found;
  if (!wait(kSoon, [&] { return read(member, false, found); }))
    return fail(Cluster::name(member) + " serves no reads " + when);
  for (const auto& [name, value] : acknowledged_)
    if (found[name] != value) return fail(Cluster::name(member) + " has lost " + name + " " + when);
}

// The other members have recorded a later start than the copy's, and the original is running.
void Mishap::start_duplicate_member() {
  const size_t member = random_member();
  ++counters_->clones;
  cluster_.end(member, io::sim::End::kKill);
  const io::sim::DiskCopy copy = io::sim::copy_files(cluster_.world().disk(cluster_.host(member)));
  cluster_.start(member);
  const bool known = wait(kSoon, [&] {
    const node::Node* node = cluster_.node(member);
    if (node == nullptr || !node->published()) return false;
    for (size_t m = 0; m < kMembers; ++m)
      if (m != member &&
          !cluster_.node(m)->start_guard().has_recorded(node->member_id(), node->start_guard().current()))
        return false;
    return true;
  });
  if (!known) return fail(Cluster::name(member) + " did not rejoin after a restart");
  write(prng_.below(10));
  record_step("start a copy of " + Cluster::name(member) + " on another machine");
  io::sim::restore_copy(cluster_.world(), cluster_.host(kCloneMachine), copy, kVolume);
  cluster_.start(kCloneMachine);
  if (!wait(kSoon, [this] { return !fatal_errors_[kCloneMachine].empty(); }))
    return fail("a copy of " + Cluster::name(member) + " did not exit although the original is running");
  if (fatal_errors_[kCloneMachine].find("another process") == std::string::npos)
    return fail("a duplicate process exited with an unexpected error: " + fatal_errors_[kCloneMachine]);
  write(5);
  for (size_t m = 0; m < kMembers; ++m) must_serve(m, "after a duplicate member was started");
}

void Mishap::restore_all_copies() {
  ++counters_->copied_together;
  stop_all();
  std::array<io::sim::DiskCopy, kMembers> copies;
  for (size_t m = 0; m < kMembers; ++m) copies[m] = io::sim::copy_files(cluster_.world().disk(cluster_.host(m)));
  const std::map<std::string, std::string> then = acknowledged_;
  for (size_t m = 0; m < kMembers; ++m) cluster_.start(m);
  write(1 + prng_.below(20));
  const size_t kept_newer = prng_.below(2) == 0 ? random_member() : kMembers;  // this member's data is not restored
  if (kept_newer < kMembers) catch_up(kept_newer);
  stop_all();
  record_step("put copies back, but not that of " + (kept_newer < kMembers ? Cluster::name(kept_newer) : "nobody"));
  acknowledged_ = then;
  for (size_t m = 0; m < kMembers; ++m) {
    if (m == kept_newer) continue;
    io::sim::restore_copy(cluster_.world(), cluster_.host(m), copies[m], kVolume);
    cluster_.start(m);
  }
  if (kept_newer < kMembers) expect_diverged_exit(kept_newer);
  for (size_t m = 0; m < kMembers; ++m)
    if (m != kept_newer) must_serve(m, "after all copies were restored");
}

// The other members have formed a majority and continued from an earlier state.
void Mishap::expect_diverged_exit(size_t member) {
  write(1 + prng_.below(10));
  cluster_.start(member);
  if (!wait(kSoon, [&] { return !fatal_errors_[member].empty(); }))
    return fail(Cluster::name(member) + " keeps running with a diverged history");
  if (fatal_errors_[member].find("contradicts") == std::string::npos)
    fail(Cluster::name(member) + " exited with an unexpected error: " + fatal_errors_[member]);
}

void Mishap::forced_new_cluster() {
  const size_t member = random_member();
  ++counters_->forced_alone;
  catch_up(member);  // it keeps what its own disk has
  cluster_.end(member, io::sim::End::kKill);
  isolate(member);
  const std::map<std::string, std::string> then = acknowledged_;
  write(prng_.below(10));
  record_step("force " + Cluster::name(member) + " to go on alone");  // frozen text: it is part of the trace hash
  cluster_.adjust = [member](size_t m, node::Config& config) { config.force_new_cluster = m == member; };
  cluster_.start(member);
  auto alone = [&] {
    const node::Node* node = cluster_.node(member);
    return node != nullptr && node->published() && node->is_leader() && node->members().size() == 1;
  };
  if (!wait(kSoon, alone))
    return fail(Cluster::name(member) + " did not form a single-member cluster; " + fatal_errors_[member]);
  cluster_.world().heal_all_links();
  wait(30 * kSecond, [] { return false; });
  const std::map<std::string, std::string> now = acknowledged_;
  for (size_t m = 0; m < kMembers; ++m) {
    if (m == member) acknowledged_ = then;
    must_serve(m, "after a member was started with --force-new-cluster");
    if (m == member) acknowledged_ = now;
  }
  if (!alone()) fail(Cluster::name(member) + " did not remain a single-member cluster");
}

void Mishap::corrupt_leader() {
  if (!wait(kSoon, [this] { return cluster_.leader() >= 0; })) return fail("no leader was elected");
  const auto leader = static_cast<size_t>(cluster_.leader());
  const uint64_t before = cluster_.node(leader)->stats().checkpoints;
  cluster_.in_turn(leader, [](node::Node& node) { node.checkpointer().request(); });
  if (!wait(kSoon, [&] { return cluster_.node(leader)->stats().checkpoints > before; }))
    return fail("checkpoint timed out");
  ++counters_->rotten_leaders;
  io::sim::DiskImage& disk = cluster_.world().disk(cluster_.host(leader));
  for (const auto& [path, size] : disk.files()) {
    if (path.find("/seg-") == std::string::npos) continue;
    record_step("rot in " + path + " of " + Cluster::name(leader));
    for (uint64_t at = 0; at < size; at += 256) [[maybe_unused]]
      Status flipped = disk.flip_bit(path, at, 3);
  }
  std::map<std::string, std::string> found;
  auto damaged = [&] { return cluster_.node(leader) != nullptr && !cluster_.node(leader)->store().damages().empty(); };
  const bool seen = wait(kSoon, [&] { return !read(leader, true, found) && damaged(); });
  if (!seen) return fail("damage of " + Cluster::name(leader) + " was not detected; " + fatal_errors_[leader]);
  if (!wait(kSoon, [&] { return cluster_.leader() != static_cast<int>(leader); }))
    return fail(Cluster::name(leader) + " remains leader with damaged data");
  if (!wait(kRepaired, [&] { return cluster_.node(leader) != nullptr && !damaged(); }))
    return fail("the damaged data of " + Cluster::name(leader) + " is not replaced; " + fatal_errors_[leader]);
  if (!fatal_errors_[leader].empty())
    return fail("damaged data caused the exit of " + Cluster::name(leader) + ": " + fatal_errors_[leader]);
  for (size_t m = 0; m < kMembers; ++m) must_serve(m, "after the leader's data was damaged");
}

}  // namespace fairlead::sim
