#include "server/sim/histories.h"

#include <algorithm>

#include "ctl/replication/standby/promotion.h"
#include "ctl/replication/standby/switchover.h"
#include "server/sim/history_checks.h"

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
constexpr int64_t kMinuteMs = 60'000, kHourMs = 60 * kMinuteMs, kDayMs = 24 * kHourMs;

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
    const bool is_careful = prng_.chance(0.3);  // Only such a sequence shows a needless refusal at its end.
    for (int step = 0; step < kStepsPerSequence && world_.ok();) {
      const Step& next = kSteps[prng_.below(kSteps.size())];
      if (!(this->*next.possible)() || (is_careful && next.justifies_refusals)) continue;
      world_.log("administrator", next.name);
      (this->*next.run)();
      world_.run_for(1100);  // The store's clock has whole seconds.
      if (world_.ok()) checker_.check_store();
      ++step;
    }
  }

 private:
  struct Step {
    const char* name;
    void (Administrator::*run)();
    bool (Administrator::*possible)() const;
    bool justifies_refusals = false;  // for the rest of the sequence
  };
  static const std::vector<Step> kSteps;

  bool always() const { return true; }
  bool serving() const { return production_->accepts_writes(); }
  bool has_standby() const { return standby_ != nullptr; }
  bool serving_with_standby() const { return serving() && has_standby(); }

  bool is_recorded() const { return serving() && truth_.intended == production_; }
  // Only clocks can show that a timeline has two histories, and only the store's clock can expose a wrong one.
  bool has_right_clocks() const { return !truth_.clock_was_wrong; }
  bool has_no_twin() const { return serving() && truth_.twins.empty(); }
  bool may_get_twin() const {
    return is_recorded() && has_no_twin() && has_right_clocks() && world_.bucket.unreadable.empty();
  }

  // ---- steps

  void write() {
    for (int64_t count = prng_.between(1, 3); count > 0; --count) put(*production_);
    // Nothing could tell two twins apart that are both compacted at their common last revision.
    const auto is_level = [&](const ModelCluster* twin) {
      return twin != production_ && twin->revision() == production_->revision();
    };
    if (prng_.chance(0.15) && std::ranges::none_of(truth_.twins, is_level)) production_->compact();
    note_archived();
  }

  void save() {
    const bool from_standby = standby_ != nullptr && prng_.chance(0.5) && truth_.intended == production_;
    world_.save(from_standby ? *standby_ : *production_);
    if (!from_standby) on_stored();
  }

  // The member that is cut off stands first in the endpoints. Sometimes it is the only one.
  void save_with_cut_off_member() {
    std::vector<history::MemberState> members = {{false, true, production_->revision()}};
    write();
    if (prng_.chance(0.5)) {
      members.push_back({true, true, production_->revision()});
      world_.save(*production_, members);
      return on_stored();
    }
    announce();
    world_.run_for(2100);
    world_.save(*production_, members);
  }

  void toggle_archiver() {
    if (world_.find("archiver") != nullptr) return world_.stop("archiver");
    const bool expires = prng_.chance(0.3);
    truth_.pruned = truth_.pruned || expires;
    world_.start_archiver("archiver", *production_, expires ? 3000 : 0);
    if (!world_.wait_until_archived("archiver")) return world_.fail("the archiver does not catch up");
    on_stored();
  }

  void toggle_replicator() {
    if (world_.find("replicator") != nullptr) return world_.stop("replicator");
    if (standby_ == nullptr) {
      standby_ = &world_.create_cluster();
      if (prng_.chance(0.2)) {  // Its backup job runs before it is seeded.
        world_.save(*standby_);
        world_.run_for(100);
        put(*production_);
        announce();
      }
    }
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
    if (world_.find("archiver") != nullptr && prng_.chance(0.3)) leave_archiver_on_demoted_cluster();
    move_production(*standby_, truth_.stored_revision);
    if (prng_.chance(0.5)) start_replicator("replicator", *production_, *(standby_ = demoted));
    if (prng_.chance(0.7)) write();
    if (prng_.chance(0.7)) announce();
  }

  void leave_archiver_on_demoted_cluster() {
    world_.run_for(3000);
    if (world_.wait_until_archived("archiver")) return world_.fail("the archiver of a demoted cluster reports no lag");
    if (truth_.may_refuse || !world_.bucket.unreadable.empty()) return;
    const Result<Restored> restored = world_.restore(world_.contents(), {});
    if (restored.is_ok() && restored->warnings.find("demoted") == std::string::npos)
      world_.fail("a restore does not warn that the cluster was demoted");
  }

  void fail_over() {
    ModelCluster& old = *production_;
    const bool was_serving = std::exchange(old.running, false);
    world_.run_for(1500);
    if (const Status status = world_.run(old, *standby_, promotion(RoleRequest::FORCE_PROMOTE)); !status.is_ok())
      return world_.fail("promote: " + status.to_string());
    const bool lost_nothing = old.writes_until(INT64_MAX) == standby_->writes_until(INT64_MAX);
    old_pair_ = {&old, standby_};
    drop_follower();
    move_production(*standby_, 0);
    announce();
    if (!was_serving || prng_.chance(0.5)) return;
    old.running = true;
    const bool is_saved_again = lost_nothing && truth_.twins.empty() && prng_.chance(0.5);
    if (is_saved_again) world_.save(old);
    const auto fence = [](Program& p, Source& s, Connection& t) { return replicator::Replicator(p, s, t, {}).fence(); };
    if (!world_.run(old, *production_, fence).is_ok() || old.accepts_writes())
      world_.fail("the former primary was not demoted on request");
    if (!is_saved_again) return;
    pause(3 * kMinuteMs);
    announce();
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
    if (!with_force) return back_up_other(copy);
    if (prng_.chance(0.5)) return;
    truth_.may_refuse = true;
    drop_follower();  // It would take the copy for a failover.
    world_.save(*production_);
    back_up_other(copy);
    world_.stop("other archiver");
    world_.run_for(1100);
    world_.save(*production_);
    on_stored();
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
    ModelCluster& empty = world_.create_cluster();
    empty.users = prng_.below(2);
    empty.has_v2_writes = prng_.chance(0.2);
    back_up_other(empty, prng_.chance(0.5) ? 0 : 4);
    (empty.revision() > 1 || empty.has_v2_writes ? truth_.has_unrelated_data : truth_.has_empty_rival) = true;
    if (has_right_clocks() && world_.bucket.unreadable.empty())
      checker_.expect_refusal("the user may have started over");
  }

  // The cluster may be lost again before its first base backup is complete.
  void restore_in_place() {
    lose_production();
    const Result<Restored> restored = restore_some_point();
    if (!restored.is_ok()) return;
    if (std::exchange(truth_.has_empty_rival, false)) world_.stop("other archiver");
    world_.run_for(1100);
    drop_follower();
    truth_.may_refuse = truth_.may_refuse || !world_.bucket.unreadable.empty();
    move_production(world_.start_restored(*restored, prng_.chance(0.5) ? kBump : 0), restored->revision);
    write();
    if (prng_.chance(0.7)) return announce();
    world_.stop("other archiver");
    world_.bucket.rejects_changes = true;
    world_.start_archiver("archiver", *production_, 0);
    world_.run_for(1000);
    on_stored();
    truth_.stored_revision = inherited_revision_;
    lose_production();
    world_.bucket.rejects_changes = false;
  }

  void restore_as_declared_copy() {
    if (const Result<Restored> restored = restore_some_point(); restored.is_ok())
      back_up_other(world_.start_restored(*restored, 0, Origin::kDrill));
  }

  // Nothing distinguishes a copy from a replacement until the original is recorded again, unless the copy's clock is ahead.
  void restore_as_copy() {
    if (prng_.chance(0.5)) save();
    world_.run_for(100);
    const Result<Restored> restored = restore_some_point();
    if (!restored.is_ok()) return;
    const bool is_ahead = has_no_twin() && prng_.chance(0.2);
    const bool seems_replaced = !is_ahead && is_recorded() && !truth_.may_refuse && world_.find("archiver") == nullptr;
    truth_.may_refuse = true;
    truth_.clock_was_wrong |= is_ahead;
    back_up_other(world_.start_restored(*restored, 0, Origin::kRestore, is_ahead ? kHourMs : 0));
    if (is_ahead) checker_.check_latest();
    if (seems_replaced && prng_.chance(0.5)) expect_pruning_keeps(snapshots_of(*production_), {.last = 1});
    world_.run_for(1100);
    put(*production_);
    announce();
  }

  void revert_disk() {
    ModelCluster& earlier = make_twin();
    write();
    write();
    announce();
    lose_production();
    pause(2 * kMinuteMs);
    move_production(earlier, 0);
    write();
    announce();
  }

  void clone_disk() {
    ModelCluster& clone = make_twin();
    for (int64_t count = prng_.between(1, 4); count > 0; --count) put(clone);
    if (world_.find("archiver") != nullptr) return displace_archiver(clone);
    world_.save(clone);
    pause(2 * kMinuteMs);
    write();
    announce();
  }

  void displace_archiver(ModelCluster& clone) {
    world_.start_archiver("other archiver", clone, 0);
    world_.wait_until_archived("other archiver");
    put(*production_);
    for (int round = 0; round < 12; ++round) {
      put(clone);
      world_.run_for(400);
    }
    if (const Result<Restored> restored = world_.restore(world_.contents(), {}); restored.is_ok())
      if (restored->writes != production_->writes_until(restored->revision))
        world_.fail("the default restore returned the data of a clone, while production's archiver runs");
    world_.stop("other archiver");
    world_.run_for(kMinuteMs + 5000);
    write();
  }

  void copy_store() {
    pause(2 * kMinuteMs);
    const int64_t seconds = prng_.chance(0.7) ? 0 : 5;
    truth_.may_refuse |= seconds != 0;
    truth_.was_copied = true;
    world_.bucket.copy(seconds);
  }

  void let_a_day_pass() { pause(kDayMs + kHourMs); }

  void prune() {
    truth_.pruned = true;
    world_.prune({.last = prng_.between(1, 2)});
  }

  void prune_after_future_backup() {
    const int64_t error_ms = std::exchange(production_->clock_error_ms, 400 * kDayMs);
    pause(100);
    world_.save(*production_);
    production_->clock_error_ms = error_ms;
    truth_.may_refuse = truth_.clock_was_wrong = true;
    std::vector<std::string> recent;
    for (int count = 0; count < 2; ++count) {
      put(*production_);
      recent.push_back(world_.save(*production_));
    }
    on_stored();
    expect_pruning_keeps(recent, {.within_seconds = 3 * kHourMs / 1000});
  }

  void rotate_key() { world_.rotate_key(); }

  void make_unreadable() {
    const Contents contents = world_.contents();
    if (contents.archive.generations.empty()) return;
    const Generation& victim = contents.generation(prng_.below(contents.archive.generations.size()));
    const auto is_later = [&](const Generation& g) {
      return g.timeline == truth_.intended_timeline && g.number > victim.number && g.base() != nullptr &&
             g.problem.is_ok();
    };
    if (std::ranges::none_of(contents.archive.generations, is_later)) {
      world_.stop("archiver");
      world_.stop("other archiver");
      truth_.may_refuse = true;
    }
    truth_.may_refuse |= victim.timeline != truth_.intended_timeline;  // It may have shown that its timeline has ended.
    drop_follower();
    world_.bucket.unreadable.insert(victim.dir);
  }

  void set_clock_wrong() {
    production_->clock_error_ms = prng_.chance(0.5) ? kHourMs : -kHourMs;
    truth_.may_refuse = truth_.clock_was_wrong = true;
  }

  void follow_archive() {
    if (world_.find("archiver") == nullptr || !world_.bucket.unreadable.empty()) return;
    const bool is_new = follower_ == nullptr;
    if (is_new) world_.start_follower("follower", *(follower_ = &world_.create_cluster()));
    put(*production_);
    const std::optional<Status>& result = world_.find("follower")->result();
    world_.run_for(60'000, [&] { return result || follower_->revision() == production_->revision(); });
    if (is_new && result && (truth_.may_refuse || truth_.has_empty_rival || truth_.has_unrelated_data) &&
        follower_->revision() == 1)
      return drop_follower();
    if (follower_->writes_until(INT64_MAX) != production_->writes_until(INT64_MAX))
      world_.fail("the follower does not follow production: " + result.value_or(Status()).to_string());
  }

  // ---- helpers of the steps

  void put(ModelCluster& cluster) {
    const std::string value = "value " + std::to_string(truth_.written_at.size());
    truth_.written_at[value] = world_.bucket.unix_ms();
    cluster.put(value);
  }

  // Time passes quickly while no program runs.
  void pause(int64_t ms) {
    for (const char* program : {"archiver", "other archiver", "replicator"}) world_.stop(program);
    drop_follower();
    world_.run_for(ms);
  }

  // Standbys notice a cloned or reverted source by themselves, which standbys.cc tests.
  ModelCluster& make_twin() {
    world_.stop("replicator");
    drop_follower();
    standby_ = nullptr;
    old_pair_ = {};
    truth_.may_refuse = true;
    ModelCluster& twin = world_.clone(*production_);
    truth_.twins = {production_, &twin};
    return twin;
  }

  std::vector<std::string> snapshots_of(const ModelCluster& cluster) {
    std::vector<std::string> urls;
    for (const backup::Candidate& snapshot : world_.contents().backups)
      if (snapshot.backup && snapshot.backup->manifest.ancestry.timeline() == cluster.timeline())
        urls.push_back(snapshot.object);
    return urls;
  }

  void expect_pruning_keeps(const std::vector<std::string>& urls, const backup::Retention& rules) {
    truth_.pruned = true;
    world_.prune(rules);
    const std::vector<std::string> kept = snapshots_of(*production_);
    for (const std::string& url : urls)
      if (std::ranges::count(kept, url) == 0) world_.fail("pruning has removed " + url);
  }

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
    truth_.eras.emplace_back(world_.bucket.unix_ms(), &next);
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
    truth_.intended = production_;
    truth_.intended_timeline = production_->timeline();
    truth_.stored_revision = production_->revision();
  }

  void back_up_other(ModelCluster& other, int64_t writes_max = 4) {
    for (int64_t count = prng_.between(0, writes_max); count > 0; --count) put(other);
    if (prng_.chance(0.4)) return void(world_.save(other));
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
    archive::Goal goal{.timeline = truth_.intended_timeline};
    if (prng_.chance(0.6)) goal.revision = checker_.stored_write();
    Result<Restored> restored = world_.restore(contents, {goal});
    if (restored.is_ok() && !checker_.expect_point(*restored, *truth_.intended, "a restore of a named timeline"))
      return not_found("the administrator sees that this is the data of a twin");
    return restored;
  }

  HistoryWorld world_;
  Counters& counters_;
  io::sim::Prng& prng_ = world_.prng;
  Truth truth_{&world_.create_cluster()};
  HistoryChecker checker_{world_, truth_, counters_};
  ModelCluster*& production_ = truth_.production;
  ModelCluster *standby_ = nullptr, *follower_ = nullptr;
  std::pair<ModelCluster*, ModelCluster*> old_pair_;  // of a replicator that has finished
  int64_t inherited_revision_ = 0;                    // Truth::stored_revision for production, before its first backup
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
    {"follow the archive", &A::follow_archive, &A::has_no_twin},
    {"follow the archive", &A::follow_archive, &A::has_no_twin},
    {"switch over", &A::switch_over, &A::serving_with_standby},
    {"switch over", &A::switch_over, &A::serving_with_standby},
    {"promote the standby by force", &A::fail_over, &A::has_standby},
    {"drill", &A::drill, &A::serving_with_standby},
    {"restart an old replicator", &A::restart_old_command, &A::serving},
    {"switch over to the target of a rehearsal", &A::switch_to_rehearsed_target, &A::serving},
    {"restart production empty", &A::restart_empty, &A::serving},
    {"restore in place", &A::restore_in_place, &A::always},
    {"restore a test copy", &A::restore_as_copy, &A::serving, true},
    {"restore a declared test copy", &A::restore_as_declared_copy, &A::serving},
    {"save with a member that is cut off", &A::save_with_cut_off_member, &A::is_recorded},
    {"revert the disk", &A::revert_disk, &A::may_get_twin, true},
    {"clone the disk", &A::clone_disk, &A::may_get_twin, true},
    {"copy the store", &A::copy_store, &A::has_right_clocks},
    {"let a day pass", &A::let_a_day_pass, &A::always},
    {"prune after a backup from the future", &A::prune_after_future_backup, &A::has_no_twin, true},
    {"prune the snapshots", &A::prune, &A::always},
    {"rotate the key", &A::rotate_key, &A::serving},
    {"make a generation unreadable", &A::make_unreadable, &A::has_no_twin, true},
    {"set the clock wrong", &A::set_clock_wrong, &A::has_no_twin, true},
};

}  // namespace

void run_history_scenario(uint64_t seed, bool trace, SeedResult& result) { Administrator(seed, trace, result).run(); }

}  // namespace fairlead::sim
