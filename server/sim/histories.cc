#include "server/sim/histories.h"

#include <algorithm>

#include "ctl/replication/standby/promotion.h"
#include "ctl/replication/standby/switchover.h"
#include "server/sim/history_world.h"

namespace fairlead::sim {
namespace {

using archive::Contents;
using archive::Generation;
using replicator::Connection;
using replicator::RoleRequest;
using replicator::Source;
using Restored = HistoryWorld::Restored;

constexpr int kStepsPerSequence = 14;
constexpr int64_t kBump = 1000;

Status run_replicate(Program& program, Source& source, Connection& target) {
  return replicator::Replicator(program, source, target, {}).run();
}

Status run_switchover(Program& program, Source& source, Connection& target) {
  return replicator::Switchover(program, source, target, {}).run(4000);
}

HistoryWorld::PairMain promotion(RoleRequest::Action action) {
  return
      [action](Program& program, Source&, Connection& target) { return force_promote(program, target, action, kBump); };
}

class Administrator {
 public:
  Administrator(uint64_t seed, bool trace, SeedResult& result)
      : world_(seed, trace, result), counters_(result.counters) {
    world_.invariant = [this] {
      if (standby_ != nullptr && standby_->accepts_writes() && !standby_->replication().timelines.empty() &&
          production_->accepts_writes())
        world_.fail("two clusters of a pair accept writes");
    };
  }

  void run() {
    write();
    announce();
    for (int step = 0; step < kStepsPerSequence && world_.ok();) {
      const Step& next = kSteps[prng_.below(kSteps.size())];
      if (!(this->*next.possible)()) continue;
      world_.log("administrator", next.name);
      (this->*next.run)();
      world_.run_for(1100);  // The store's clock has whole seconds.
      if (world_.ok()) check_store();
      ++step;
    }
  }

 private:
  struct Step {
    const char* name;
    void (Administrator::*run)();
    bool (Administrator::*possible)() const;
  };
  static const std::vector<Step> kSteps;

  bool always() const { return true; }
  bool serving() const { return production_->accepts_writes(); }
  bool has_standby() const { return standby_ != nullptr; }
  bool serving_with_standby() const { return serving() && has_standby(); }

  // ---- steps

  void write() {
    for (int64_t count = prng_.between(1, 3); count > 0; --count) put(*production_);
    if (prng_.chance(0.15)) production_->compact();
    note_archived();
  }

  void save() {
    const bool from_standby = standby_ != nullptr && prng_.chance(0.5) && intended_ == production_;
    world_.save(from_standby ? *standby_ : *production_);
    if (!from_standby) on_stored();
  }

  void toggle_archiver() {
    if (world_.find("archiver") != nullptr) return world_.stop("archiver");
    const bool expires = prng_.chance(0.3);
    pruned_ = pruned_ || expires;
    world_.start_archiver("archiver", *production_, expires ? 3000 : 0);
    if (!world_.wait_until_archived("archiver")) return world_.fail("the archiver does not catch up");
    on_stored();
  }

  void toggle_replicator() {
    if (world_.find("replicator") != nullptr) return world_.stop("replicator");
    if (standby_ == nullptr) standby_ = &world_.create_cluster();
    start_replicator("replicator", *production_, *standby_);
  }

  void switch_over() {
    const ModelCluster::Writes before = production_->writes_until(INT64_MAX);
    if (const Status status = world_.run(*production_, *standby_, run_switchover); !status.is_ok())
      return world_.fail("switchover: " + status.to_string());
    if (serving() || !standby_->accepts_writes() || standby_->writes_until(INT64_MAX) != before)
      return world_.fail("a switchover reported success, but has not moved the data");
    old_pair_ = {production_, standby_};
    ModelCluster* const demoted = production_;
    move_production(*standby_, stored_revision_);
    if (prng_.chance(0.5)) start_replicator("replicator", *production_, *(standby_ = demoted));
    if (prng_.chance(0.7)) write();
    if (prng_.chance(0.7)) announce();
  }

  void fail_over() {
    ModelCluster& old = *production_;
    const bool was_serving = std::exchange(old.running, false);
    world_.run_for(1500);
    if (const Status status = world_.run(old, *standby_, promotion(RoleRequest::FORCE_PROMOTE)); !status.is_ok())
      return world_.fail("promote: " + status.to_string());
    old_pair_ = {&old, standby_};
    drop_follower();
    move_production(*standby_, 0);
    announce();
    if (!was_serving || prng_.chance(0.5)) return;
    old.running = true;
    const auto fence = [](Program& p, Source& s, Connection& t) { return replicator::Replicator(p, s, t, {}).fence(); };
    if (!world_.run(old, *production_, fence).is_ok() || old.accepts_writes())
      world_.fail("the former primary was not demoted on request");
  }

  // Before there was --drill, people used --force after stopping the replicator.
  void drill() {
    const bool with_force = prng_.chance(0.3);
    if (with_force) world_.stop("replicator");
    ModelCluster& copy = *std::exchange(standby_, nullptr);
    const Status status =
        world_.run(copy, copy, promotion(with_force ? RoleRequest::FORCE_PROMOTE : RoleRequest::DRILL));
    if (!status.is_ok() || !copy.accepts_writes()) return world_.fail("drill: " + status.to_string());
    old_pair_ = {production_, &copy};
    world_.run_for(500);
    world_.stop("replicator");
    if (!serving()) return world_.fail("a drill has demoted the primary");
    if (!with_force) back_up_other(copy);
  }

  void restart_old_command() {
    auto [from, to] = old_pair_;
    if (from == nullptr || from == standby_ || to == standby_) return;
    if (prng_.chance(0.3)) std::swap(from, to);
    const bool served = serving();
    std::ignore = world_.run(*from, *to, run_replicate);
    if (served && !serving()) world_.fail("a restarted replicator has taken the primary out of service");
  }

  // The target is left over from a rehearsal, and the real source cannot be reached.
  void switch_to_rehearsed_target() {
    ModelCluster &rehearsal = world_.create_cluster(), &target = world_.create_cluster();
    start_replicator("rehearsal", rehearsal, target);
    if (!world_.run(rehearsal, target, run_switchover).is_ok()) world_.fail("the rehearsal has failed");
    world_.stop("rehearsal");
    production_->reachable = prng_.chance(0.5);
    if (world_.run(*production_, target, run_switchover).is_ok())
      world_.fail("a switchover reported success, but moved nothing");
    production_->reachable = true;
  }

  void lose_production() {
    production_->running = false;
    world_.run_for(1500);
    world_.stop("archiver");
  }

  void restart_empty() {
    lose_production();
    may_refuse_ = true;
    back_up_other(world_.create_cluster());
  }

  // The cluster may be lost again before its first base backup is complete.
  void restore_in_place() {
    lose_production();
    const Result<Restored> restored = restore_some_point();
    if (!restored.is_ok()) return;
    drop_follower();
    may_refuse_ = may_refuse_ || !world_.bucket.unreadable.empty();
    move_production(world_.start_restored(*restored, prng_.chance(0.5) ? kBump : 0), restored->revision);
    write();
    if (prng_.chance(0.7)) return announce();
    world_.stop("other archiver");
    world_.bucket.rejects_changes = true;
    world_.start_archiver("archiver", *production_, 0);
    world_.run_for(1000);
    intended_ = production_;
    stored_revision_ = inherited_revision_;
    lose_production();
    world_.bucket.rejects_changes = false;
  }

  // Nothing distinguishes a copy from a replacement until the original is recorded again.
  void restore_as_copy() {
    const Result<Restored> restored = restore_some_point();
    if (!restored.is_ok()) return;
    may_refuse_ = true;
    back_up_other(world_.start_restored(*restored, 0));
    world_.run_for(1100);
    put(*production_);
    announce();
  }

  void prune() {
    pruned_ = true;
    world_.prune({.last = prng_.between(1, 2)});
  }

  void rotate_key() { world_.rotate_key(); }

  void make_unreadable() {
    const Contents contents = world_.contents();
    if (contents.archive.generations.empty()) return;
    const Generation& victim = contents.generation(prng_.below(contents.archive.generations.size()));
    const auto is_later = [&](const Generation& g) {
      return g.timeline == intended_->timeline() && g.number > victim.number && g.base() != nullptr &&
             g.problem.is_ok();
    };
    if (std::ranges::none_of(contents.archive.generations, is_later)) {
      world_.stop("archiver");
      world_.stop("other archiver");
      may_refuse_ = true;
    }
    drop_follower();
    world_.bucket.unreadable.insert(victim.dir);
  }

  void set_clock_wrong() {
    production_->clock_error_ms = prng_.chance(0.5) ? 3'600'000 : -3'600'000;
    may_refuse_ = clock_was_wrong_ = true;
  }

  void follow_archive() {
    if (world_.find("archiver") == nullptr || !world_.bucket.unreadable.empty()) return;
    const bool is_new = follower_ == nullptr;
    if (is_new) world_.start_follower("follower", *(follower_ = &world_.create_cluster()));
    put(*production_);
    const std::optional<Status>& result = world_.find("follower")->result();
    world_.run_for(60'000, [&] { return result || follower_->revision() == production_->revision(); });
    if (is_new && result && may_refuse_ && follower_->revision() == 1) return drop_follower();
    if (follower_->writes_until(INT64_MAX) != production_->writes_until(INT64_MAX))
      world_.fail("the follower does not follow production: " + result.value_or(Status()).to_string());
  }

  // ---- helpers of the steps

  void put(ModelCluster& cluster) { cluster.put("value " + std::to_string(++values_)); }

  void start_replicator(const std::string& name, ModelCluster& from, ModelCluster& to) {
    world_.start_pair(name, from, to, run_replicate);
    const auto in_sync = [&] { return to.replication().standby.consistent && to.revision() == from.revision(); };
    if (!world_.run_for(8000, in_sync)) world_.fail("the standby does not catch up");
  }

  void move_production(ModelCluster& next, int64_t inherited_revision) {
    for (const char* program : {"archiver", "replicator"}) world_.stop(program);
    standby_ = nullptr;
    production_ = &next;
    inherited_revision_ = inherited_revision;
    eras_.emplace_back(world_.bucket.unix_ms(), &next);
  }

  void announce() {
    if (world_.find("archiver") != nullptr) return note_archived();
    if (prng_.chance(0.6)) return toggle_archiver();
    world_.save(*production_);
    on_stored();
  }

  void note_archived() {
    if (world_.find("archiver") == nullptr) return;
    if (!world_.wait_until_archived("archiver")) return world_.fail("the archiver does not catch up");
    on_stored();
  }

  void on_stored() {
    intended_ = production_;
    stored_revision_ = production_->revision();
  }

  void back_up_other(ModelCluster& other) {
    for (int64_t count = prng_.between(0, 4); count > 0; --count) put(other);
    if (prng_.chance(0.4)) return world_.save(other);
    world_.start_archiver("other archiver", other, 0);
    world_.wait_until_archived("other archiver");
    if (prng_.chance(0.6)) world_.stop("other archiver");
  }

  void drop_follower() {
    world_.stop("follower");
    follower_ = nullptr;
  }

  // The administrator knows the timeline, and names it.
  Result<Restored> restore_some_point() {
    const Contents contents = world_.contents();
    archive::Goal goal{.timeline = intended_->timeline()};
    if (prng_.chance(0.6)) goal.revision = stored_write();
    Result<Restored> restored = world_.restore(contents, {goal});
    if (restored.is_ok()) expect_state(*restored, *intended_, "a restore of a named timeline");
    return restored;
  }

  int64_t stored_write() {
    const ModelCluster::Writes writes = intended_->writes_until(stored_revision_);
    return writes.empty() ? 1 : writes[prng_.below(writes.size())].revision;
  }

  // ---- checks

  void expect_state(const Restored& restored, const ModelCluster& history, const std::string& what) {
    ++counters_.restores_checked;
    if (restored.revision > history.revision() || restored.writes != history.writes_until(restored.revision))
      world_.fail(what + " returned revision " + std::to_string(restored.revision) + " of another history");
  }

  void check_store() {
    const Contents contents = world_.contents();
    check_latest(contents);
    if (const auto restored = world_.restore(contents, {{.revision = stored_write()}}); restored.is_ok())
      expect_state(*restored, *intended_, "a restore to a revision");
    if (const ModelCluster::Writes own = production_->writes_until(INT64_MAX); !own.empty()) {
      const archive::Recovery rollback{
          {.revision = own[prng_.below(own.size())].revision}, {}, production_->ancestry()};
      if (const auto restored = world_.restore(contents, rollback); restored.is_ok())
        expect_state(*restored, *production_, "a rollback");
    }
    check_time(contents);
    if (!contents.archive.generations.empty())
      check_listing(contents, contents.generation(prng_.below(contents.archive.generations.size())));
  }

  void check_latest(const Contents& contents) {
    const Result<Restored> restored = world_.restore(contents, {{.skip_damaged = prng_.chance(0.5)}});
    if (!restored.is_ok()) {
      ++counters_.restores_refused;
      if (!may_refuse_) world_.fail("the default restore was refused: " + restored.status().to_string());
      return;
    }
    expect_state(*restored, *intended_, "the default restore");
    if (restored->writes.size() < intended_->writes_until(stored_revision_).size())
      world_.fail("the default restore returned revision " + std::to_string(restored->revision) +
                  ", although revision " + std::to_string(stored_revision_) + " was stored");
  }

  // Retention removes the evidence of which cluster was in service at a time.
  void check_time(const Contents& contents) {
    if (clock_was_wrong_ || pruned_) return;
    const int64_t time_ms = prng_.between(kUnixStartMs, world_.bucket.unix_ms());
    const Result<Restored> restored = world_.restore(contents, {{.time_ms = time_ms}});
    const auto era = std::ranges::upper_bound(eras_, time_ms, {}, &std::pair<int64_t, ModelCluster*>::first);
    if (restored.is_ok()) expect_state(*restored, *std::prev(era)->second, "a restore to a time");
  }

  void check_listing(const Contents& contents, const Generation& g) {
    const std::vector<Generation>& all = contents.archive.generations;
    if (g.base() == nullptr || !world_.bucket.unreadable.empty()) return;
    const int64_t revision = prng_.between(g.first_revision(), g.last_revision());
    const Result<Restored> restored = world_.restore(contents, {{.revision = revision, .timeline = g.timeline}});
    if (!restored.is_ok() || restored->revision != revision)
      return world_.fail("revision " + std::to_string(revision) + " is listed, but: " + restored.status().to_string());
    if (std::ranges::any_of(all, [&](const Generation& other) { return archive::handover_to(contents, other).is_gap; }))
      return;
    // Without a gap, every write after the first one that can be restored can be restored too.
    bool began = false;
    for (const ModelCluster::Write& write : restored->writes) {
      const bool restorable = world_.restore(contents, {{.revision = write.revision, .timeline = g.timeline}}).is_ok();
      if (began && !restorable)
        return world_.fail("revision " + std::to_string(write.revision) + " cannot be restored, and no gap is listed");
      began = restorable;
    }
  }

  HistoryWorld world_;
  Counters& counters_;
  io::sim::Prng& prng_ = world_.prng;
  ModelCluster* production_ = &world_.create_cluster();
  ModelCluster* intended_ = production_;  // the last production that has made itself known to the store
  ModelCluster *standby_ = nullptr, *follower_ = nullptr;
  std::pair<ModelCluster*, ModelCluster*> old_pair_;                          // of a replicator that has finished
  std::vector<std::pair<int64_t, ModelCluster*>> eras_ = {{0, production_}};  // since when which cluster is production
  int64_t stored_revision_ = 0;     // The store is known to have this revision of the intended history.
  int64_t inherited_revision_ = 0;  // the same for production, before it has a backup of its own
  int values_ = 0;
  bool may_refuse_ = false, clock_was_wrong_ = false, pruned_ = false;
};

using A = Administrator;
const std::vector<A::Step> A::kSteps = {
    {"write", &A::write, &A::serving},
    {"write", &A::write, &A::serving},
    {"write", &A::write, &A::serving},
    {"save a snapshot", &A::save, &A::serving},
    {"save a snapshot", &A::save, &A::serving},
    {"start or stop the archiver", &A::toggle_archiver, &A::serving},
    {"start or stop the archiver", &A::toggle_archiver, &A::serving},
    {"start or stop the replicator", &A::toggle_replicator, &A::serving},
    {"start or stop the replicator", &A::toggle_replicator, &A::serving},
    {"start or stop the replicator", &A::toggle_replicator, &A::serving},
    {"follow the archive", &A::follow_archive, &A::serving},
    {"follow the archive", &A::follow_archive, &A::serving},
    {"switch over", &A::switch_over, &A::serving_with_standby},
    {"switch over", &A::switch_over, &A::serving_with_standby},
    {"promote the standby by force", &A::fail_over, &A::has_standby},
    {"drill", &A::drill, &A::serving_with_standby},
    {"restart an old replicator", &A::restart_old_command, &A::serving},
    {"switch over to the target of a rehearsal", &A::switch_to_rehearsed_target, &A::serving},
    {"restart production empty", &A::restart_empty, &A::serving},
    {"restore in place", &A::restore_in_place, &A::always},
    {"restore a test copy", &A::restore_as_copy, &A::serving},
    {"prune the snapshots", &A::prune, &A::always},
    {"rotate the key", &A::rotate_key, &A::serving},
    {"make a generation unreadable", &A::make_unreadable, &A::serving},
    {"set the clock wrong", &A::set_clock_wrong, &A::serving},
};

}  // namespace

void run_history_scenario(uint64_t seed, bool trace, SeedResult& result) { Administrator(seed, trace, result).run(); }

}  // namespace fairlead::sim
