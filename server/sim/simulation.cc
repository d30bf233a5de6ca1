#include "server/sim/simulation.h"

#include <algorithm>
#include <cstdio>
#include <map>
#include <memory>
#include <vector>

#include "base/planted.h"
#include "server/sim/checker.h"
#include "server/sim/disk_trouble.h"
#include "server/sim/failovers.h"
#include "server/sim/guests.h"
#include "server/sim/histories.h"
#include "server/sim/kept_versions.h"
#include "server/sim/mishaps.h"
#include "server/sim/nemesis.h"
#include "server/sim/old_copies.h"
#include "server/sim/outside.h"
#include "server/sim/raft_watch.h"
#include "server/sim/slow_members.h"
#include "server/sim/standbys.h"
#include "server/sim/trials.h"
#include "server/sim/unstable_links.h"
#include "server/sim/v2_load.h"
#include "server/sim/watcher.h"
#include "server/sim/workload.h"

namespace fairlead::sim {
namespace {

using io::kMillisecond;
using io::kSecond;

constexpr int kOuterWatchers = 6;
constexpr Nanos kStep = 50 * kMillisecond;
constexpr Nanos kRaftStep = 5 * kMillisecond;  // from one look at Raft's invariants to the next

class Simulation {
 public:
  Simulation(uint64_t seed, bool trace)
      : trace_(trace),
        cluster_(seed, choose_config(seed), &result_.counters),
        raft_watch_(&cluster_),
        with_wipe_(io::sim::Prng(seed ^ 0x77).chance(0.15) || PLANTED(kAmnesiacVoter)),
        nemesis_(&cluster_, &result_.counters, with_wipe_),
        disks_(&cluster_, &result_.counters, !with_wipe_ && with_disk_trouble(seed)),
        old_copies_(&cluster_, &result_.counters, !with_wipe_ && with_old_copies(seed)),
        guests_(&cluster_, &result_.counters, with_guests(seed) && !with_wipe_ && !with_disk_trouble(seed)),
        workload_(&cluster_, &history_, &result_.counters, choose_workload(seed)) {
    guests_.trace = trace;
    guests_.on_wrong = [this](const std::string& what) { wrong(what); };
    cluster_.trace = nemesis_.trace = disks_.trace = workload_.trace = trace;
    workload_.on_wrong = [this](std::string what) { wrong(std::move(what)); };
    history_.clock_error_max = static_cast<double>(kDriftPpmMax) / 1e6;
    if (trace) cluster_.world().set_log(io::LogLevel::kDebug, true);
    nemesis_.on_wiped = [this](size_t member) { raft_watch_.disk_wiped(member); };
    old_copies_.trace = trace;
    old_copies_.on_restored = [this](size_t member) { raft_watch_.disk_wiped(member); };
    cluster_.on_gave_up = [this](const Cluster::GaveUp& g) { gave_up(g); };
    cluster_.on_ended = [this](size_t member, io::sim::End) {
      if (Guests::is_guest(member)) return guests_.ended(member);
      for (auto& w : watchers_) w->member_ended(member);
      nemesis_.member_ended(member);
    };
    cluster_.on_opened = [this](size_t member, node::Node& node) {
      raft_watch_.opened(node);
      if (Guests::is_guest(member)) return;
      for (auto& w : watchers_) {
        if (w->log().inside && w->attached_to() < 0 && inner_member(*w) == member) w->attach(member);
      }
    };
    if (v2::kind_of(seed) != v2::Kind::kNone) add_v2(seed);
  }

  SeedResult run() {
    for (auto phase : {&Simulation::form, &Simulation::trouble, &Simulation::recover, &Simulation::try_one_fault,
                       &Simulation::settle, &Simulation::settle_v2}) {
      (this->*phase)();
      if (!result_.wrong.empty()) break;
    }
    finish();
    return std::move(result_);
  }

 private:
  static bool with_disk_trouble(uint64_t seed) {
    return io::sim::Prng(seed ^ 0xD15C).chance(0.3) || PLANTED(kServeDamaged) || PLANTED(kRepairGoesBack);
  }
  static bool with_guests(uint64_t seed) { return io::sim::Prng(seed ^ 0x6E57).chance(0.5); }
  static bool with_lease_checkpoints(uint64_t seed) {
    return io::sim::Prng(seed ^ 0x1EA5E).chance(0.5) || PLANTED(kLeaseRestKept);
  }
  static bool with_old_copies(uint64_t seed) {
    if (with_disk_trouble(seed) || with_guests(seed) || with_two_releases(seed)) return false;
    return io::sim::Prng(seed ^ 0x01DC0).chance(0.7) || PLANTED(kOldCopyCounts);
  }
  static bool with_two_releases(uint64_t seed) {
    if (v2::Kind kind = v2::kind_of(seed); kind != v2::Kind::kNone) return kind == v2::Kind::kUpgrade;
    return io::sim::Prng(seed ^ 0x2E1EA5).chance(0.25);
  }
  static bool through_bytes(uint64_t seed) { return io::sim::Prng(seed ^ 0xB17E5).chance(0.25); }
  static ClusterConfig choose_config(uint64_t seed) {
    io::sim::Prng prng(seed ^ 0xC0F16);
    ClusterConfig c;
    c.heartbeat = prng.between(20, 100) * kMillisecond;
    c.election = c.heartbeat * prng.between(5, 10);
    c.checkpoint_tail_bytes = prng.chance(0.2) ? 4 << 10 : 32 << 20;
    c.checkpoint_log_bytes = size_t{32 << 10} << prng.below(4);
    c.checkpoint_interval = prng.between(500, 20000) * kMillisecond;
    c.log_first_segment_bytes = size_t{32 << 10} << prng.below(3);
    c.log_segment_bytes = size_t{64 << 10} << prng.below(3);
    c.log_keep_bytes = prng.chance(0.5) ? 0 : size_t{16 << 10} << prng.below(4);
    c.value_cache_bytes = size_t{1 << 10} << prng.below(10);
    c.watch_progress_interval = prng.between(1, 10) * kSecond;
    if (with_lease_checkpoints(seed) && seed % 2 == 0)
      c.lease_checkpoint_interval = io::sim::Prng(seed ^ 0x1EA5E1).between(300, 2500) * kMillisecond;
    if (io::sim::Prng log(seed ^ 0xCA7C4); log.chance(0.3)) c.catchup_entries = uint64_t{8} << log.below(6);
    io::sim::Prng extra(seed ^ 0xD21F7);
    c.two_releases = with_two_releases(seed);
    c.strict_reconfig_check = io::sim::Prng(seed ^ 0x57A1C7).chance(0.3);
    if (extra.chance(0.5)) {
      for (int64_t& drift : c.drift_ppm) drift = extra.between(-kDriftPpmMax, kDriftPpmMax);
    }
    if (extra.chance(0.3)) {  // the few watchers here are served as very many would be
      c.watch_limits.direct_watchers_max = extra.below(2);
      c.watch_limits.fan_out_step = 1 + extra.below(30);
      c.watch_limits.backlog_revisions_max = 1 + extra.below(8);
    }
    if (extra.chance(0.3)) c.snapshot_bytes_per_second = 1 << 20;
    if (extra.chance(0.5)) c.scrubber = {extra.between(1, 10) * kSecond, uint64_t{64 << 10} << extra.below(5), 4 << 10};
    c.cleaner.dead_bytes_min = uint64_t{128} << prng.below(8);
    c.cleaner.dead_percent_min = static_cast<uint64_t>(prng.between(1, 30));
    c.cleaner.join_segments_min = static_cast<size_t>(prng.between(2, 10));
    c.cleaner.piece_bytes = size_t{256} << prng.below(8);
    c.cleaner.bytes_per_second_min = uint64_t{4 << 10} << prng.below(10);
    c.cleaner.look_interval = prng.between(50, 2000) * kMillisecond;
    c.cleaner.manifest_interval = prng.between(0, 1000) * kMillisecond;
    if (prng.chance(0.5)) c.corrupt_check_interval = prng.between(500, 5000) * kMillisecond;
    // Room for all that can be alive at once and for some history: compaction makes room again.
    WorkloadConfig w = choose_workload(seed);
    if (prng.chance(0.5)) c.free_space_floor_bytes = uint64_t{8 << 10} << prng.below(6);
    if (prng.chance(0.3)) c.quota_bytes = static_cast<int64_t>((w.keys + 20) * (w.value_bytes_max + 400)) * 2;
    if (prng.chance(0.5)) c.least_memory_bytes = static_cast<uint64_t>(prng.between(600, 1200)) << 10;
    if (prng.chance(0.5)) c.tombstone_bytes_max = prng.below(64);
    v2::configure(seed, c);
    return c;
  }
  static WorkloadConfig choose_workload(uint64_t seed) {
    io::sim::Prng prng(seed ^ 0x3090AD);
    WorkloadConfig w;
    w.clients = static_cast<uint32_t>(prng.between(4, 10));
    w.keys = static_cast<uint32_t>(prng.between(3, 20));
    w.think = prng.between(40, 200) * kMillisecond;
    w.timeout = prng.between(1000, 8000) * kMillisecond;
    w.loss = prng.chance(0.5) ? 0.03 * prng.unit() : 0;
    w.value_bytes_max = size_t{16} << prng.below(9);
    w.compact_every = prng.between(2, 15) * kSecond;
    if (with_lease_checkpoints(seed)) {  // long enough to be checkpointed, and seldom enough renewed
      w.leases = 10;
      w.ttl_max = 14;
    }
    w.users = !through_bytes(seed) && io::sim::Prng(seed ^ 0xA0778).chance(0.35);
    if (through_bytes(seed)) w.byte_clients = 1 + static_cast<uint32_t>(prng.below(w.clients));
    return w;
  }

  void add_v2(uint64_t seed) {
    v2::Load::World world{
        [this](Nanos limit, const std::function<bool()>& condition) { return wait(limit, condition); },
        [this](size_t member) { return in_service(member); }, [this](std::string what) { wrong(std::move(what)); }};
    v2_ = std::make_unique<v2::Load>(seed, &cluster_, &result_.counters, std::move(world), trace_);
  }

  void wrong(std::string what) {
    if (!result_.wrong.empty()) return;
    result_.wrong = "at " + std::to_string(static_cast<double>(cluster_.now()) / 1e9) + " s: " + std::move(what);
  }

  size_t inner_member(const Watcher& w) const { return static_cast<size_t>(w.log().id - 1); }
  bool in_service(size_t member) { return !nemesis_.gone_for_good(member); }

  void gave_up(const Cluster::GaveUp& g) {
    if (Guests::is_guest(g.member)) return guests_.gave_up(g);
    // A member whose disk was wiped must be refused; a failed sync must end the process. Nothing else may.
    bool failed_sync = g.why.message().find("Input/output error") != std::string_view::npos;
    bool expected = nemesis_.gone_for_good(g.member) || failed_sync || disks_.explains(g.member, g.why);
    if (expected && disks_.is_damaged(g.member)) nemesis_.replace(g.member);
    if (!expected) wrong(Cluster::name(g.member) + " exited with a fatal error: " + g.why.to_string());
  }

  // Runs until the condition holds; false if it does not within the time.
  template <typename Condition>
  bool wait(Nanos limit, Condition condition) {
    Nanos end = cluster_.now() + limit;
    while (!condition()) {
      if (cluster_.now() >= end || !result_.wrong.empty()) return false;
      step();
    }
    return true;
  }

  void step() {
    for (Nanos end = cluster_.now() + kStep; cluster_.now() < end;) {
      cluster_.world().run_for(kRaftStep);
      if (v2_) v2_->observe();
      if (const std::string& broken = raft_watch_.check(); !broken.empty()) return wrong("Raft: " + broken);
    }
    if (cluster_.world().scheduler().events_run() > kEventsMax) wrong("too many events: probably a busy loop");
    if (++steps_ % 20 == 0) compare_members();
    if (steps_ % 4 == 0) reattach_watchers();
  }

  // Members at the same applied index hold the same state, at any time.
  void compare_members() {
    for (size_t a = 0; a < kMembers; ++a) {
      for (size_t b = a + 1; b < kMembers; ++b) {
        node::Node *x = cluster_.node(a), *y = cluster_.node(b);
        if (x == nullptr || y == nullptr || x->applied() != y->applied()) continue;
        if (x->keyspace().unloaded() || y->keyspace().unloaded()) continue;
        if (x->state().hash() != y->state().hash()) {
          return wrong(Cluster::name(a) + " and " + Cluster::name(b) + " differ at applied index " +
                       std::to_string(x->applied().value));
        }
      }
    }
  }

  void reattach_watchers() {
    for (auto& w : watchers_) {
      if (w->log().inside) {
        if (w->attached_to() < 0 && cluster_.node(inner_member(*w)) != nullptr) w->attach(inner_member(*w));
      } else if (w->attached_to() < 0) {
        size_t member = cluster_.prng().below(kMembers);
        if (cluster_.node(member) != nullptr) w->attach(member);
      } else if (!nemesis_.calmed() && cluster_.prng().chance(0.02)) {
        w->detach();
      }
    }
  }

  void add_watcher(WatchLog log, int inner) {
    log.id = history_.watches.size() + 1;
    log.inside = inner >= 0;
    history_.watches.push_back(std::make_shared<WatchLog>(log));
    watchers_.push_back(
        std::make_unique<Watcher>(&cluster_, &history_, &result_.counters, history_.watches.back(), inner));
    watchers_.back()->damaged = [this](size_t member) { return disks_.is_damaged(member); };
  }

  void add_watchers() {
    WatchLog all;
    all.key = all.range_end = std::string(1, '\0');
    all.prev_kv = true;
    all.start = all.next = 2;
    for (size_t m = 0; m < kMembers; ++m) add_watcher(all, static_cast<int>(m));
    io::sim::Prng& prng = cluster_.prng();
    for (int i = 0; i < kOuterWatchers; ++i) {
      WatchLog log;
      log.key = "k" + std::to_string(100 + prng.below(8));
      if (prng.chance(0.3))
        log.range_end = "l";
      else if (prng.chance(0.3))
        log.range_end = "k" + std::to_string(108 + prng.below(10));
      log.prev_kv = prng.chance(0.5);
      log.no_put = prng.chance(0.1);
      log.no_delete = prng.chance(0.1);
      if (prng.chance(0.5)) log.start = log.next = prng.between(1, 3);
      add_watcher(log, -1);
    }
    reattach_watchers();
  }

  // The members find each other, and all know all.
  void form() {
    for (size_t m = 0; m < kMembers; ++m) cluster_.start(m);
    bool formed = wait(30 * kSecond, [&] {
      for (size_t m = 0; m < kMembers; ++m) {
        node::Node* node = cluster_.node(m);
        if (node == nullptr || !node->published()) return false;
        for (const auto& [id, member] : node->members()) {
          if (!member.started()) return false;
        }
      }
      return true;
    });
    if (!formed) wrong("the members did not form a cluster");
  }

  void trouble() {
    add_watchers();
    workload_.start();
    if (v2_) v2_->start();
    nemesis_.start();
    disks_.start();
    guests_.start();
    old_copies_.start();
    constexpr Nanos kLongest = 600 * kSecond;
    bool enough = wait(kLongest, [&] {
      return cluster_.now() >= (kSeedSeconds - 8) * kSecond && workload_.ops_asked() >= kSeedOps &&
             result_.counters.faults() >= kSeedFaults;
    });
    if (!enough) wrong("the workload made too little progress");
  }

  // Faults stop: soon every member in service serves writes again, and leases that nobody renews end.
  void recover() {
    nemesis_.calm();
    disks_.calm();
    guests_.calm();
    old_copies_.calm();
    if (v2_) v2_->on_faults_stopped();
    for (size_t m = 0; m < kMembers; ++m) {
      if (disks_.is_damaged(m)) nemesis_.replace(m);  // as an operator would: it has lost what others still have
    }
    finish_upgrade();
    disable_quota();  // compaction may be too slow for a quota this small; the alarm has to end by itself now
    remove_lost_member_that_limits_memory();
    workload_.stop_losses();
    bool everybody_in_service = true;
    for (size_t m = 0; m < kMembers; ++m) everybody_in_service &= in_service(m);
    if (everybody_in_service && !wait(90 * kSecond, [&] { return guests_.all_gone(); }))
      wrong("the added members cannot be removed, long after faults have stopped");
    wait(std::max(6 * kSecond, kSeedSeconds * kSecond - cluster_.now()), [] { return false; });
    nobody_accused();
    for (size_t m = 0; m < kMembers; ++m) {
      if (!in_service(m)) continue;
      bool served = false;
      bool asked = false;
      wait(30 * kSecond, [&] {
        if (!asked) {
          asked = true;
          workload_.probe(m, [&served, &asked](bool ok) {
            served |= ok;
            asked = false;
          });
        }
        return served;
      });
      wait(20 * kSecond, [&] { return !asked; });  // the callback refers to this frame
      if (!served) wrong(Cluster::name(m) + " serves no writes, long after faults have stopped");
    }
    if (!wait_until_published()) wrong("a member does not publish its attributes, long after faults have stopped");
    workload_.stop();
    if (v2_) v2_->stop();
    if (!wait(30 * kSecond, [&] { return workload_.idle(); })) wrong("operations did not complete");
  }

  // A lost member cannot be restarted with more memory, and its limit applies until somebody removes it.
  void remove_lost_member_that_limits_memory() {
    constexpr uint64_t kTightBytes = 1 << 20;
    constexpr size_t kAttempts = 60;
    wait_until_published();
    for (size_t attempt = 0, free = 0; attempt < kAttempts && free < kMembers; ++attempt) {
      const size_t via = attempt % kMembers;
      const node::Node* node = cluster_.node(via);
      state::MemberChange removal;
      removal.kind = state::MemberChange::Kind::kRemove;
      for (size_t m = 0; node != nullptr && m < kMembers; ++m) {
        for (const auto& [id, member] : node->members()) {
          const bool tight = node::MemoryPlan{node->state().member_memory().of(id)}.data_max() < kTightBytes;
          if (tight && !in_service(m) && member.name == Cluster::name(m)) removal.id = id;
        }
      }
      free = removal.id ? 0 : free + 1;
      if (!removal.id) continue;
      cluster_.in_turn(via, [this, removal](node::Node& asked) {
        asked.membership().change(removal, cluster_.io_now(asked) + kSecond, [](const Status&, const auto*) {});
      });
      wait(kSecond, [] { return false; });
    }
  }

  // Between two steps of a rolling restart.
  bool wait_until_published() {
    return wait(20 * kSecond, [&] {
      for (size_t m = 0; m < kMembers; ++m)
        if (in_service(m) && (cluster_.node(m) == nullptr || !cluster_.node(m)->published())) return false;
      return true;
    });
  }

  void finish_upgrade() {
    while (!cluster_.finish_upgrade()) wait_until_published();
  }

  // A rolling restart, as an operator would do it. A stopped member is started again like one that was killed.
  void disable_quota() {
    cluster_.disable_quota();
    for (size_t m = 0; m < kMachines; ++m) {
      auto without_quota = [&] { return cluster_.node(m) == nullptr || cluster_.node(m)->config().quota_bytes < 0; };
      if (without_quota()) continue;
      cluster_.stop_orderly(m);
      if (!wait(60 * kSecond, without_quota)) return wrong(Cluster::name(m) + " does not stop");
      wait_until_published();
    }
  }

  // Once all members run the newest program and are there.
  void level_has_risen() {
    for (size_t m = 0; m < kMembers; ++m)
      if (!in_service(m)) return;
    bool risen = wait(30 * kSecond, [&] {
      for (size_t m = 0; m < kMembers; ++m)
        if (cluster_.node(m) == nullptr || cluster_.node(m)->state().feature_level() != state::kLevelNewest)
          return false;
      return true;
    });
    if (!risen) wrong("the feature level does not rise, although all members support it");
  }

  void try_one_fault() {
    Trials trials(&cluster_, &result_.counters,
                  {[this](Nanos limit, const std::function<bool()>& condition) { return wait(limit, condition); },
                   [this](std::string what) { wrong(std::move(what)); }});
    trials.trace = trace_;
    trials.standstill();
    trials.replies_out_of_order();
    trials.move_leader();
  }

  // No fault here changes data unseen: damage is refused by its checksum. Whoever is said to differ does not.
  void nobody_accused() {
    for (size_t m = 0; m < kMembers; ++m) {
      const node::Node* node = cluster_.node(m);
      if (node == nullptr) continue;
      for (const state::Alarm& alarm : node->state().alarms().all())
        if (alarm.type == state::AlarmType::kCorrupt) wrong("a CORRUPT alarm is active on " + Cluster::name(m));
    }
  }

  void settle() {
    auto leases_over = [&] {
      for (size_t m = 0; m < kMembers; ++m) {
        node::Node* node = cluster_.node(m);
        if (in_service(m) && (node == nullptr || !node->keyspace().leases().empty())) return false;
      }
      return true;
    };
    if (!wait(60 * kSecond, leases_over)) {
      std::string remaining;
      for (size_t m = 0; m < kMembers; ++m)
        if (const node::Node* node = cluster_.node(m))
          for (const auto& lease : node->keyspace().leases())
            remaining += "; " + Cluster::name(m) + " has lease " + std::to_string(lease.id);
      wrong("unrenewed leases did not expire" + remaining);
    }
    auto agreed = [&] {
      const node::Node* first = nullptr;
      for (size_t m = 0; m < kMembers; ++m) {
        if (!in_service(m)) continue;
        const node::Node* node = cluster_.node(m);
        if (node == nullptr || (first != nullptr && node->applied() != first->applied())) return false;
        first = node;
      }
      return true;
    };
    if (!wait(30 * kSecond, agreed)) wrong("members did not reach the same applied index");
    level_has_risen();
    compare_members();
    compare_hashes();
    wait(30 * kSecond, [&] { return watchers_caught_up(); });  // who is not is the judge's to name
    read_finals();
  }

  void settle_v2() {
    if (!v2_) return;
    v2_->settle();
    compare_members();
  }

  // What is on the disks, read back and hashed, is the same too.
  void compare_hashes() {
    size_t wanted = 0;
    std::map<uint32_t, std::string> hashes;
    size_t answers = 0;
    for (size_t m = 0; m < kMembers; ++m) {
      if (!in_service(m)) continue;
      ++wanted;
      cluster_.in_turn(m, [this, m, &hashes, &answers](node::Node& node) {
        node.hasher().hash_kv(0, [this, m, &hashes, &answers](const Status& status, const node::HashReply& reply) {
          ++answers;
          if (!status.is_ok()) return wrong("HashKV failed: " + status.to_string());
          hashes[reply.kv.hash] += Cluster::name(m) + " ";
        });
      });
    }
    if (!wait(60 * kSecond, [&] { return answers == wanted; })) wrong("HashKV timed out");
    if (hashes.size() > 1) wrong("hashes differ: " + hashes.begin()->second + "from the others");
  }

  bool watchers_caught_up() {
    int64_t last = 1;
    for (size_t m = 0; m < kMembers; ++m) {
      if (cluster_.node(m) != nullptr) last = std::max(last, cluster_.node(m)->keyspace().revision());
    }
    for (auto& w : watchers_) {
      if (w->log().inside && !w->caught_up(last)) return false;
    }
    // The others need not have seen the last revisions: their ranges may not hold them. A little longer for them.
    return ++calm_steps_ > 40;
  }

  void read_finals() {
    size_t wanted = 0;
    for (size_t m = 0; m < kMembers; ++m) {
      if (!in_service(m)) continue;
      ++wanted;
      cluster_.in_turn(m, [this, m](node::Node& node) {
        static constexpr char kZero[1] = {0};
        mvcc::RangeRequest request;
        request.key = std::string_view(kZero, 1);
        request.range_end = std::string_view(kZero, 1);
        request.serializable = true;
        node.reads()
            .range(state::Caller::cluster(), Bytes(), request,
                   [this, m](const Status& status, const mvcc::RangeResult* range) {
                     if (!status.is_ok()) return wrong("a final read failed: " + status.to_string());
                     History::Final final{Cluster::name(m), range->revision, {}};
                     for (const auto& kv : range->kvs.items) {
                       final.kvs.push_back({std::string(kv.key), std::string(kv.value), kv.create_revision,
                                            kv.mod_revision, kv.version, kv.lease});
                     }
                     history_.finals.push_back(std::move(final));
                   });
      });
    }
    if (!wait(20 * kSecond, [&] { return history_.finals.size() == wanted; })) wrong("the final reads timed out");
  }

  void finish() {
    result_.simulated_seconds = static_cast<double>(cluster_.now()) / 1e9;
    for (size_t m = 0; m < kMachines; ++m) cluster_.end(m, io::sim::End::kKill);
    for (auto& log : history_.watches) log->cut_off = log->inside && nemesis_.gone_for_good(log->id - 1);
    // What the members did wrong comes first; a history that ends early cannot be judged as if it were whole.
    if (result_.wrong.empty()) result_.wrong = check_history(history_);
    if (result_.wrong.empty() && v2_) result_.wrong = v2_->check();
    result_.hash = cluster_.world().scheduler().trace_hash();
    result_.events = cluster_.world().scheduler().events_run();
  }

  bool trace_;
  SeedResult result_;
  History history_;
  std::vector<std::unique_ptr<Watcher>> watchers_;
  Cluster cluster_;
  RaftWatch raft_watch_;
  bool with_wipe_;
  Nemesis nemesis_;
  DiskTrouble disks_;
  OldCopies old_copies_;
  Guests guests_;
  Workload workload_;
  std::unique_ptr<v2::Load> v2_;  // in a share of the seeds
  uint64_t steps_ = 0;
  int calm_steps_ = 0;
};

SeedResult run_single_clusters(uint64_t seed, bool trace) {
  SeedResult result = Simulation(seed, trace).run();
  if (result.wrong.empty()) {
    Mishap mishap(seed, trace, &result.counters);
    result.wrong = mishap.run();
    result.hash ^= mishap.hash();
    result.events += mishap.events();
  }
  if (result.wrong.empty()) run_failover_scenario(seed, trace, result);
  if (result.wrong.empty() && seed % 2 == 1) run_unstable_link_scenario(seed, trace, result);
  if (result.wrong.empty() && seed % 16 == 5) run_slow_member_scenario(seed, trace, result);  // It writes megabytes.
  if (result.wrong.empty() && KeptVersions::runs_in(seed)) {
    KeptVersions kept(seed, trace, &result.counters);
    result.wrong = kept.run();
    result.hash ^= kept.hash();
    result.events += kept.events();
  }
  return result;
}

}  // namespace

SeedResult run_seed(uint64_t seed, bool trace, Scenario scenario) {
  const bool all = scenario == Scenario::kAll;
  SeedResult result;
  if (scenario != Scenario::kHistories) {
    NoOutside guard;
    if (all) result = run_single_clusters(seed, trace);
    if (result.wrong.empty() && (!all || seed % 4 == 0)) run_standby_scenario(seed, trace, result);
    if (result.wrong.empty() && NoOutside::calls() > 0)
      result.wrong = "a system call bypassed the simulation: " + NoOutside::first_call();
  }
  // Its encryption draws real random numbers, on which nothing else depends.
  if (result.wrong.empty() && scenario != Scenario::kReplication) run_history_scenario(seed, trace, result);
  return result;
}

}  // namespace fairlead::sim
