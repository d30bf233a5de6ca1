#include "server/sim/kept_versions.h"

#include <algorithm>
#include <set>

#include "base/planted.h"
#include "server/mvcc/errors.h"

namespace fairlead::sim {
namespace {

using io::kMillisecond;
using io::kSecond;

constexpr Nanos kTrouble = 20 * kSecond;
constexpr Nanos kSoon = 90 * kSecond;  // a healthy cluster settles within this time
constexpr uint64_t kLimitedKeys = 3;
constexpr uint64_t kKeepMax = 6;
constexpr int64_t kHashEvery = 100;  // in revisions, so that each hash is requested several times
constexpr const char* kFreeKey = "free";

std::string limited_key(uint64_t n) { return "limited" + std::to_string(n); }

ClusterConfig choose_config(uint64_t seed) {
  io::sim::Prng prng(seed ^ 0x6EE9C0);
  ClusterConfig c;
  c.heartbeat = prng.between(20, 100) * kMillisecond;
  c.election = c.heartbeat * prng.between(5, 10);
  c.checkpoint_tail_bytes = size_t{4 << 10} << prng.below(4);
  c.checkpoint_log_bytes = 32 << 10;
  c.log_first_segment_bytes = c.log_segment_bytes = 64 << 10;
  c.log_keep_bytes = 0;
  c.value_cache_bytes = size_t{1 << 10} << prng.below(10);
  c.corrupt_check_interval = prng.between(300, 3000) * kMillisecond;
  c.cleaner.dead_bytes_min = 256;
  c.cleaner.look_interval = prng.between(50, 1000) * kMillisecond;
  return c;
}

}  // namespace

bool KeptVersions::runs_in(uint64_t seed) {
  return io::sim::Prng(seed ^ 0x6EE9).chance(0.25) || PLANTED(kWatchBelowFloor);
}

KeptVersions::KeptVersions(uint64_t seed, bool trace, Counters* counters)
    : counters_(counters),
      prng_(seed ^ 0x6EE9A9),
      cluster_(seed, choose_config(seed), counters),
      nemesis_(&cluster_, counters, false) {
  cluster_.trace = nemesis_.trace = trace;
  if (trace) cluster_.world().set_log(io::LogLevel::kDebug, true);
  cluster_.on_gave_up = [this](const Cluster::GaveUp& g) {
    const bool failed_sync = g.why.message().find("Input/output error") != std::string_view::npos;
    if (!failed_sync) fail(Cluster::name(g.member) + " exited with a fatal error: " + g.why.to_string());
  };
  cluster_.on_ended = [this](size_t member, io::sim::End) {
    for (auto& watcher : watchers_) watcher->member_ended(member);
    nemesis_.member_ended(member);
  };
  limited_.compact_asked = INT64_MAX;
}

std::string KeptVersions::run() {
  form_cluster();
  nemesis_.start();
  wait(kTrouble, [this] {
    run_random_operation();
    return false;
  });
  nemesis_.calm();
  settle();
  for (const Read& one : reads_) verify(one);
  for (const auto& watcher : watchers_) verify(watcher->log());
  return failure_;
}

void KeptVersions::fail(const std::string& what) {
  if (failure_.empty())
    failure_ = "keep-versions, at " + std::to_string(static_cast<double>(cluster_.now()) / 1e9) + " s: " + what;
}

bool KeptVersions::wait(Nanos limit, const std::function<bool()>& condition) {
  for (const Nanos end = cluster_.now() + limit; !condition(); compare_members()) {
    if (cluster_.now() >= end || !failure_.empty()) return false;
    cluster_.world().run_for(25 * kMillisecond);
  }
  return true;
}

bool KeptVersions::all_members(const std::function<bool(const node::Node&)>& condition) {
  for (size_t m = 0; m < kMembers; ++m)
    if (const node::Node* node = cluster_.node(m); node == nullptr || node->keyspace().unloaded() || !condition(*node))
      return false;
  return true;
}

void KeptVersions::form_cluster() {
  for (size_t m = 0; m < kMembers; ++m) cluster_.start(m);
  auto ready = [](const node::Node& n) { return n.published() && n.state().feature_level() >= state::kLevelKeep; };
  if (!wait(kSoon, [&] { return all_members(ready); })) fail("the members did not form a cluster");
  add_watcher(kFreeKey, "", &unlimited_);
  add_watcher(limited_key(0), "", &limited_);
  add_watcher("a", "z", &limited_);
}

void KeptVersions::add_watcher(const std::string& key, const std::string& range_end, History* history) {
  auto log = std::make_shared<WatchLog>();
  log->id = watchers_.size() + 1;
  log->key = key;
  log->range_end = range_end;
  log->prev_kv = prng_.chance(0.5);
  log->start = log->next = 2;
  watchers_.push_back(std::make_unique<Watcher>(&cluster_, history, counters_, std::move(log), -1));
}

void KeptVersions::run_random_operation() {
  const bool limited = prng_.chance(0.8);
  const std::string key = limited ? limited_key(prng_.below(kLimitedKeys)) : kFreeKey;
  std::optional<uint16_t> keep;
  if (limited && prng_.chance(0.05)) keep = static_cast<uint16_t>(prng_.below(kKeepMax + 1));
  put(key, keep);
  prng_.chance(0.5) ? read(key, "") : read("a", "z");
  if (prng_.chance(0.005)) compact();
  if (prng_.chance(0.05)) request_hash();
  for (auto& watcher : watchers_) {
    const size_t member = prng_.below(kMembers);
    if (prng_.chance(0.01)) watcher->detach();
    if (prng_.chance(0.1) && cluster_.node(member) != nullptr) watcher->attach(member);
  }
}

void KeptVersions::put(const std::string& key, std::optional<uint16_t> keep) {
  const std::string value = std::to_string(++puts_) + std::string(prng_.below(400), '.');
  cluster_.in_turn(prng_.below(kMembers), [this, key, value, keep](node::Node& node) {
    node.propose(mvcc::PutRequest{.key = key, .value = value, .keep_versions = keep},
                 [this, key, value](const Status& status, const mvcc::ApplyResult* result) {
                   if (!status.is_ok()) return;
                   acknowledged_[key][result->revision] = value;
                   newest_ = std::max(newest_, result->revision);
                 });
  });
}

void KeptVersions::read(const std::string& key, const std::string& range_end) {
  auto asked = std::make_shared<Read>(Read{key, range_end, std::max<int64_t>(1, newest_ - prng_.between(0, 30)), {}});
  auto answered = [this, asked](const Status& status, const mvcc::RangeResult* result) {
    if (status == mvcc::err_compacted() && asked->revision >= unlimited_.compact_asked) {
      ++counters_->reads_below_floor;
      if (asked->key == kFreeKey) fail("a key without a limit has lost revision " + std::to_string(asked->revision));
    }
    if (status.code() == Code::kNotFound || status.code() == Code::kDataLoss)
      fail("a read failed: " + status.to_string());
    if (!status.is_ok()) return;
    for (const mvcc::KeyValue& kv : result->kvs.items)
      asked->found[std::string(kv.key)] = {std::string(kv.key), std::string(kv.value), 0, kv.mod_revision, 0, 0};
    reads_.push_back(*asked);
  };
  cluster_.in_turn(prng_.below(kMembers), [asked, answered](node::Node& node) {
    const mvcc::RangeRequest request{
        .key = asked->key, .range_end = asked->range_end, .revision = asked->revision, .serializable = true};
    node.reads().range(state::Caller::cluster(), Bytes(), request, answered);
  });
}

void KeptVersions::compact() {
  unlimited_.compact_asked = std::max(unlimited_.compact_asked, newest_ - prng_.between(0, 100));
  cluster_.in_turn(prng_.below(kMembers), [revision = unlimited_.compact_asked](node::Node& node) {
    node.propose(mvcc::CompactRequest{revision, false}, [](const Status&, const mvcc::ApplyResult*) {});
  });
}

void KeptVersions::request_hash() {
  auto answered = [this](const Status& status, const node::HashReply& reply) {
    if (!status.is_ok()) return;
    const storage::HashKv& kv = reply.kv;
    if (hashes_.try_emplace({kv.hash_revision, kv.compact_revision}, kv.hash).first->second != kv.hash)
      fail("two hashes of revision " + std::to_string(kv.hash_revision) + " differ");
  };
  const int64_t revision = 1 + (newest_ - 1) / kHashEvery * kHashEvery;
  cluster_.in_turn(prng_.below(kMembers),
                   [revision, answered](node::Node& node) { node.hasher().hash_kv(revision, answered); });
}

void KeptVersions::settle() {
  for (uint64_t n = 0; n < kLimitedKeys; ++n) {
    const std::string key = limited_key(n);
    const auto keep = static_cast<uint16_t>(1 + prng_.below(kKeepMax));
    const bool trimmed = wait(kSoon, [&] {
      if (has_exactly(key, keep)) return true;
      if (prng_.chance(0.2)) put(key, keep);
      return false;
    });
    if (!trimmed) return fail(key + " does not converge to " + std::to_string(keep) + " revisions on all members");
  }
}

bool KeptVersions::has_exactly(const std::string& key, uint16_t keep) {
  return all_members([&](const node::Node& n) { return n.keyspace().revisions_of(key, {}, keep + 1).size() == keep; });
}

void KeptVersions::compare_members() {
  std::map<Index, uint64_t> hashes;
  for (size_t m = 0; m < kMembers; ++m) {
    const node::Node* node = cluster_.node(m);
    if (node == nullptr || node->keyspace().unloaded()) continue;
    if (node->state().alarms().any(state::AlarmType::kCorrupt)) fail("a CORRUPT alarm was raised");
    const uint64_t hash = node->state().hash();
    if (hashes.try_emplace(node->applied(), hash).first->second != hash)
      fail("members differ at applied index " + std::to_string(node->applied().value));
  }
}

// A put of unknown outcome may lie between the last acknowledged one and the revision that is read.
void KeptVersions::verify(const Read& read) {
  for (const auto& [key, values] : acknowledged_) {
    auto after = values.upper_bound(read.revision);
    if (!in_range(key, read.key, read.range_end) || after == values.begin()) continue;
    const auto& [revision, value] = *std::prev(after);
    auto got = read.found.find(key);
    const int64_t mod = got == read.found.end() ? 0 : got->second.mod_revision;
    if (mod < revision || mod > read.revision || (mod == revision && got->second.value != value))
      fail("a read of " + key + " at " + std::to_string(read.revision) + " got revision " + std::to_string(mod) +
           ", not the value of " + std::to_string(revision));
  }
}

void KeptVersions::verify(const WatchLog& watch) {
  const std::string who = "the watcher of " + watch.key + " " + watch.range_end;
  if (!watch.broken.empty()) return fail(who + ": " + watch.broken);
  std::set<int64_t> accounted;
  for (const WatchLog::Seen& seen : watch.seen) accounted.insert(seen.event.kv.mod_revision);
  for (const WatchLog::Gap& gap : watch.gaps)
    for (int64_t revision = gap.from; revision < gap.to; ++revision) accounted.insert(revision);
  for (const auto& [key, values] : acknowledged_) {
    if (!in_range(key, watch.key, watch.range_end)) continue;
    for (const auto& [revision, value] : values)
      if (revision < watch.next && !accounted.contains(revision))
        return fail(who + " missed revision " + std::to_string(revision) + " and was not canceled");
  }
}

}  // namespace fairlead::sim
