// Determines which backup of a FairleadBackupSchedule is due, and which have expired.
#include <algorithm>
#include <array>

#include "base/planted.h"
#include "base/text.h"
#include "base/units.h"
#include "operator/plan/backups/backups.h"
#include "operator/plan/round.h"

namespace fairlead::plan {
namespace {

bool is(const Backup& b, Progress progress) { return b.status.state.progress == progress; }
bool is_good(const Backup& b) { return is(b, Progress::kDone) && b.status.snapshot && !b.status.expired; }

// Returns the snapshot's directory, which identifies the store and the cluster UID. It is empty if nothing was saved.
std::string directory_of(const Backup& b) {
  return b.status.snapshot
             ? b.store_address + b.status.snapshot->location.substr(0, b.status.snapshot->location.rfind('/'))
             : "";
}

bool is_on_line(const Snapshot& snapshot, const std::string& line) {
  return std::ranges::any_of(split(line, ','), [&](const std::string& entry) {
    const std::vector<std::string> parts = split(entry, ':');
    return parts.front() == hex(snapshot.timeline) &&
           (parts.size() == 1 || snapshot.revision <= parse_integer<int64_t>(parts.back()).value_or(0));
  });
}

class Scheduler {
 public:
  Scheduler(const BackupsObserved& o, const Schedule& s, std::vector<BackupChange>* changes)
      : o_(o), s_(s), status_(s.status), changes_(*changes) {
    for (const Backup& b : o.backups) {
      if (b.schedule == s.name) own_.push_back(&b);
    }
  }

  void plan() {
    status_.generation = s_.generation;
    status_.next_ms = s_.suspend ? 0 : s_.next_ms;
    for (const Backup* b : own_) take_note(*b);
    if (status_.last_backup.reason.empty())
      status_.last_backup = {Progress::kWaiting, "NoneYet", "no backup has finished yet"};
    if (status_.verified.reason.empty())
      status_.verified = {Progress::kWaiting, "NoneYet", "no restore test of a backup has finished yet"};
    status_.ready = begin_backup();
    for (const Backup* b : own_) {
      const TaskState& said = b->status.state;
      if (said.reason != "RemovalFailed" || status_.ready.progress != Progress::kDone) continue;
      status_.ready = {Progress::kDone, said.reason, b->name + ": " + said.message};
    }
    report_missing_key();
    // Record a backup's result in the schedule's status before the backup can be deleted.
    if (!(status_ == s_.status)) return changes_.push_back(WriteSchedule{s_.name, status_});
    if (!s_.suspend && !o_.restoring) remove_old();
  }

 private:
  void take_note(const Backup& b) {
    if (b.due_ms > status_.last_due_ms) {
      status_.last_due_ms = b.due_ms;
      ++status_.runs;
    }
    const BackupStatus& said = b.status;
    if (is(b, Progress::kWaiting) || said.expired) return;
    status_.last_backup = {said.state.progress, said.state.reason, b.name + ": " + said.state.message};
    if (!said.snapshot) return;
    const Snapshot& snapshot = *said.snapshot;
    if (is_good(b)) status_.last_success_ms = std::max(status_.last_success_ms, snapshot.time_ms);
    if (said.drill.reason.empty() || (status_.last_drill && status_.last_drill->time_ms > snapshot.time_ms)) return;
    status_.last_drill = {b.name, snapshot.time_ms, said.drill.progress == Progress::kDone, snapshot.keys,
                          snapshot.hash};
    status_.verified = {said.drill.progress, said.drill.reason, b.name + ": " + said.drill.message};
  }

  TaskState begin_backup() {
    if (!s_.error.empty()) return {Progress::kFailed, "InvalidSchedule", s_.error};
    if (s_.suspend) return {Progress::kDone, "Suspended", "spec.suspend is true"};
    if (o_.scaled_to_zero)
      return {Progress::kDone, "ScaledToZero", "no backups are taken while the cluster has no pods"};
    if (o_.in_drill) return {Progress::kDone, "Drill", "no backups are taken while the cluster is the copy of a drill"};
    if (o_.awaits_data) return {Progress::kWaiting, "Seeding", "no backups are taken until the cluster has its data"};
    if (!o_.available) return cluster_unavailable_state(o_, Progress::kFailed);
    if (!s_.has_store && o_.store.empty()) return missing_store_state();
    if (!s_.missing.empty())
      return {Progress::kFailed, "StoreUnusable", "backups cannot be saved, because " + s_.missing + " does not exist"};
    TaskState on_time = state_between_runs();
    const bool at_once = s_.immediate && status_.last_due_ms < s_.created_ms;
    const TimeMs retry = last_backup_is_outdated() ? status_.last_due_ms + 1000 : retry_time(o_, s_);
    const TimeMs due = std::max({s_.due_ms, at_once ? s_.created_ms : 0, retry <= o_.now_ms ? retry : 0});
    if (due <= status_.last_due_ms) return on_time;
    if (!at_once && due != retry && s_.deadline_ms != 0 && o_.now_ms - due > s_.deadline_ms) {
      return {Progress::kDone, "RunMissed", "skipped a backup that missed spec.startingDeadlineSeconds"};
    }
    if (const Backup* b = blocking_backup())
      return {Progress::kDone, "BackupRuns", "the next backup is waiting for the unfinished backup " + b->name};
    const bool doubted = status_.last_drill && !status_.last_drill->succeeded;
    const bool drill = s_.drill_every != 0 && (doubted || status_.runs % s_.drill_every == 0);
    // The deterministic name makes the creation idempotent.
    changes_.push_back(CreateScheduledBackup{s_.name + "-" + std::to_string(due / 1000), s_.name, due, drill});
    return on_time;
  }

  bool lacks_key(const Backup& b) const {
    if (!s_.key_ids || !is_good(b) || (!s_.has_store && b.status.store != o_.store)) return false;
    const std::string id = b.status.snapshot.value_or(Snapshot()).key_id;
    return !id.empty() && std::ranges::count(*s_.key_ids, id) == 0;
  }

  // Reports a removed key at once, because a copy of it is more likely to exist now than when a restore needs it.
  void report_missing_key() {
    std::vector<const Backup*> unreadable = own_;
    std::erase_if(unreadable, [&](const Backup* b) { return !lacks_key(*b); });
    status_.backups_without_key = std::ssize(unreadable);
    if (unreadable.empty() || status_.ready.progress != Progress::kDone) return;
    status_.ready = {Progress::kFailed, "KeyMissing",
                     "the encryption Secret has no key for " + format_count(std::ssize(unreadable), "backup") +
                         ", of which the newest is " + unreadable.back()->name +
                         ": add the earlier key to the Secret on a second line, or wait until those backups expire"};
  }

  // The next backup must not wait for its scheduled time after a reseed, after a change of the store or its key, or if
  // the last one is of an earlier cluster.
  bool last_backup_is_outdated() const {
    if (own_.empty() || !is_good(*own_.back())) return false;
    const BackupStatus& last = own_.back()->status;
    const Snapshot snapshot = last.snapshot.value_or(Snapshot());
    if (!last.cluster_uid.empty() && last.cluster_uid != o_.cluster_uid) return true;
    return lacks_key(*own_.back()) || (!s_.has_store && !last.store.empty() && last.store != o_.store) ||
           (!o_.seeded_line.empty() && snapshot.timeline != 0 && !is_on_line(snapshot, o_.seeded_line));
  }

  // Returns the newest finished backup to the cluster's store if the store has rejected it, whoever requested it.
  const Backup* rejected_backup() const {
    for (auto b = o_.backups.rbegin(); b != o_.backups.rend() && !s_.has_store; ++b) {
      if (is(*b, Progress::kWaiting) || b->status.store != o_.store) continue;
      const std::string& reason = b->status.state.reason;
      return is(*b, Progress::kFailed) && (reason == "AccessDenied" || reason == "NotFound") ? &*b : nullptr;
    }
    return nullptr;
  }

  TaskState state_between_runs() const {
    if (retry_time(o_, s_) != 0 || (status_.last_backup.progress == Progress::kFailed && status_.last_success_ms == 0))
      return {Progress::kFailed, "BackupFailed", "the last backup has failed: " + status_.last_backup.message};
    if (const Backup* b = rejected_backup())
      return {Progress::kFailed, "StoreUnusable",
              "FairleadBackup " + b->name + " has failed: " + b->status.state.message};
    if (status_.last_success_ms == 0 && !s_.has_store && !o_.store_error.empty())
      return {Progress::kFailed, "StoreUnusable", o_.store_error};
    return {Progress::kDone, "Scheduled",
            status_.last_success_ms == 0 ? "no backup has been saved yet" : "backups are running on schedule"};
  }

  const Backup* blocking_backup() {
    std::vector<const Backup*> active = own_;
    std::erase_if(active, [](const Backup* b) { return !is(*b, Progress::kWaiting); });
    if (static_cast<int>(active.size()) < (s_.concurrency == Concurrency::kAllow ? kBackupsActiveMax : 1))
      return nullptr;
    const Backup& oldest = *active[0];
    if (s_.concurrency == Concurrency::kReplace && !oldest.status.snapshot && !changes(oldest)) {
      BackupStatus status = oldest.status;
      status.state = {Progress::kFailed, "Replaced", "canceled because the next scheduled backup was due"};
      changes_.push_back(WriteBackup{oldest.name, std::move(status)});
    }
    return &oldest;
  }

  bool changes(const Backup& b) const {
    return std::any_of(changes_.begin(), changes_.end(), [&](const BackupChange& change) {
      return std::visit([&](const auto& c) { return c.name == b.name; }, change);
    });
  }

  // Retention applies only to the directory of the newest successful backup. Backups of an empty, recreated cluster
  // therefore never displace those of a lost cluster with the same name (rule LastGoodBackupStays).
  void remove_old() {
    std::vector<const Backup*> good, saved;  // newest first; the latter also with those whose drill could not run
    int failed = 0, others = 0;
    for (auto it = own_.rbegin(); it != own_.rend(); ++it) {
      const Backup& b = **it;
      const bool beside = !good.empty() && directory_of(b) == directory_of(*good[0]);
      if (b.status.expired && beside && b.status.store != good[0]->status.store && !changes(b)) expire(b, *good[0]);
      if (is(b, Progress::kWaiting) || b.status.expired) continue;
      const bool counts = is_good(b) || (PLANTED(kOperatorExpiresLastGood) && b.status.snapshot);
      const bool old_failure = !counts && ++failed > kFailedBackupsKept;
      if (s_.retention && counts && (good.empty() || beside)) {
        good.push_back(&b);
        saved.push_back(&b);
      } else if (beside && b.status.drill.reason != "Damaged") {
        saved.push_back(&b);
      } else if (old_failure && beside) {
        expire(b, *good[0]);
      } else if ((old_failure && !b.status.snapshot) || ++others > kBackupObjectsMax) {
        changes_.push_back(DeleteBackup{ref(b)});
      }
    }
    apply_retention(good, Progress::kDone);
    apply_retention(saved, Progress::kFailed);
  }

  // Only backups with the result `which` expire, so that an unverified backup cannot displace a verified one.
  // A backup that is dated in the future is kept, and takes no place in any rule.
  void apply_retention(std::vector<const Backup*> backups, Progress which) {
    constexpr TimeMs kClockToleranceMs = 60'000;
    std::erase_if(backups,
                  [&](const Backup* b) { return b->status.snapshot->time_ms > o_.now_ms + kClockToleranceMs; });
    if (backups.empty()) return;
    std::vector<int64_t> times;
    for (const Backup* b : backups) times.push_back(b->status.snapshot->time_ms / 1000);
    const auto rules = backup::kept_by(times, *s_.retention);
    for (size_t i = backups.size() - 1; i > 0; --i) {
      if (rules[i].empty() && is(*backups[i], which)) expire(*backups[i], *backups[0]);
    }
  }

  void expire(const Backup& b, const Backup& newest) {
    // Deletions that are stuck in a previously configured store do not count.
    const auto under_way = std::count_if(own_.begin(), own_.end(), [&](const Backup* other) {
      return other->status.expired && other->status.store == newest.status.store;
    });
    if (under_way + ++expiring_ > kBackupsExpiringMax) return;
    BackupStatus status = b.status;
    status.expired = true;
    status.store = newest.status.store;  // It has the current credentials.
    status.state = {status.state.progress, "Expired", "the backup has expired under the schedule's retention policy"};
    changes_.push_back(WriteBackup{b.name, std::move(status)});
  }

  const BackupsObserved& o_;
  const Schedule& s_;
  ScheduleStatus status_;
  std::vector<BackupChange>& changes_;
  std::vector<const Backup*> own_;  // oldest first
  int expiring_ = 0;                // in this round
};

}  // namespace

TimeMs retry_time(const BackupsObserved& o, const Schedule& schedule) {
  constexpr std::array<TimeMs, kFailedBackupsKept> kDelaysMs = {300'000, 900'000, 3'600'000};
  size_t failures = 0;
  TimeMs last_ms = 0;
  for (auto b = o.backups.rbegin(); b != o.backups.rend() && failures < kDelaysMs.size(); ++b) {
    if (b->schedule != schedule.name) continue;
    if (!is(*b, Progress::kFailed) || b->status.snapshot) break;
    if (failures++ == 0) last_ms = std::max(b->created_ms, b->due_ms);
  }
  return failures == 0 ? 0 : last_ms + kDelaysMs[failures - 1];
}

void plan_schedule(const BackupsObserved& o, const Schedule& schedule, std::vector<BackupChange>* changes) {
  Scheduler(o, schedule, changes).plan();
}

}  // namespace fairlead::plan
