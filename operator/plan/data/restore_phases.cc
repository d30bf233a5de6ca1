// Takes one FairleadRestore through its phases. A Job restores the snapshot to the volume of a new member while the cluster
// keeps serving, so a failed restore changes nothing (rule ValidateBeforeRestore).
#include <algorithm>

#include "base/planted.h"
#include "base/text.h"
#include "base/units.h"
#include "operator/plan/data/restore_checks.h"
#include "operator/plan/pairs/pair.h"

namespace fairlead::plan {
namespace {

enum class Phase : uint8_t {
  kNew,
  kPreparingVolume,  // The journal names a new member.
  kRestoring,        // A Job writes the data to its volume.
  kReplacing,        // After a safety backup, one journal write makes it the first member of a new cluster.
  // From here on, the former members are gone.
  kStarting,
  kBackingUp,
  kSuperseded,  // A reseed has replaced the restored data.
};

Phase phase_of(const Journal& journal, const RestoreRequest& q) {
  if (journal.last_restore && journal.last_restore->uid == q.uid)
    return journal.seeded ? Phase::kSuperseded : journal.cluster_id ? Phase::kBackingUp : Phase::kStarting;
  if (!journal.restore) return Phase::kNew;
  if (!journal.restore->member.bound()) return Phase::kPreparingVolume;
  return journal.restore->snapshot ? Phase::kReplacing : Phase::kRestoring;
}

std::string contents(const Snapshot& s) {
  return format_count(s.keys, "key") + " at revision " + std::to_string(s.revision) +
         (s.skipped == 0 ? "" : "; skipped " + format_count(s.skipped, "newer damaged backup"));
}

// Without members there can be no rolling update, and the snapshot may need the larger volume.
void follow_spec_at_once(const Cluster& cluster, Target& target) {
  const Target& spec = cluster.spec;
  if (target.storage_size_bytes != spec.storage_size_bytes) target.quota_bytes = cluster.quota_for_size;
  target.storage_size_bytes = spec.storage_size_bytes;
  target.storage_class = spec.storage_class;
  target.image = spec.image;
  target.resources = spec.resources;
  target.pods = spec.pods;
  target.scheduling = spec.scheduling;
  target.fix_permissions = spec.fix_permissions;
  target.audit = spec.audit;
  target.has_limits = spec.has_limits;
}

// The revisions of two timelines cannot be compared, but their times can.
bool may_have_later_writes(const Snapshot& backup, const Snapshot& restored) {
  if (backup.timeline == 0 || restored.timeline == 0)
    return backup.revision > restored.revision && backup.time_ms > restored.time_ms;
  if (backup.timeline == restored.timeline) return backup.revision > restored.revision;
  return backup.revision > 1 && backup.time_ms > restored.time_ms;
}

// Advances the active restore by one step.
class Restorer {
 public:
  Restorer(Round& r, const RestoreRequest& q) : r_(r), q_(q), restore_(r.journal.restore) {}

  RestoreReport step() {
    TaskState state = next_step();
    return {q_.name, std::move(state), std::move(snapshot_)};
  }

 private:
  TaskState next_step() {
    const Phase phase = phase_of(r_.journal, q_);
    if (phase < Phase::kStarting) {
      if (std::optional<TaskState> result = check_restore_request(r_, q_)) return *std::move(result);
      if (phase > Phase::kPreparingVolume && !failure_of(r_.o, restore_->member).reason.empty())
        return restore_refused("VolumeLost",
                               "the volume or the FairleadMember of " + restore_->member.name + " was deleted");
    } else {
      snapshot_ = r_.journal.last_restore->snapshot;
    }
    switch (phase) {
      case Phase::kNew:
        return begin();
      case Phase::kPreparingVolume:
        return make_volume();
      case Phase::kRestoring:
        return run_job();
      case Phase::kReplacing:
        return back_up_and_replace();
      case Phase::kStarting:
        return await_first_member();
      case Phase::kBackingUp:
        return back_up_restored_data();
      case Phase::kSuperseded:
        break;
    }
    return {Progress::kFailed, "Superseded", "the restored data was replaced with the source's"};
  }

  // If the API server recently rejected the action, it is skipped and the restore's status reports the error.
  TaskState act(Change change, const char* reason, const std::string& text, std::vector<int> rules) {
    for (const Refusal& refusal : r_.o.refusals) {
      if (refusal.action == describe(change)) return restore_waits("ActionRefused", refusal.text);
    }
    r_.act(std::move(change), reason, text, std::move(rules));
    return restore_waits(reason, text);
  }
  TaskState write(Journal next, const char* reason, const std::string& text, std::vector<int> rules) {
    return act(WriteJournal{ref(r_.cluster), std::move(next), {}}, reason, text, std::move(rules));
  }

  std::string standby_warning() const {
    if (!has_source_cluster(r_.o) || (r_.o.source.answered && !source_has_copy(r_.o))) return "";
    return ". A standby cannot follow restored data: afterwards, run kubectl fairlead reseed on the standby";
  }

  std::string preparing() const { return "creating a volume for FairleadRestore " + q_.name; }

  TaskState begin() {
    if (q_.source.progress != Progress::kDone) return q_.source;
    const std::vector<std::string> names = unused_member_names(r_, 1);
    if (names.empty()) return restore_waits("PreparingVolume", preparing());
    Journal next = r_.journal;
    next.restore = Restore{q_.name, q_.uid, {}, {}};
    next.restore->member.name = names[0];
    if (all_data_lost(r_.o)) follow_spec_at_once(r_.cluster, next.target);
    return write(std::move(next), "PreparingVolume", preparing(),
                 {rule::kNamesNeverReused, rule::kRecordNamesFirst, rule::kIntentBeforeEffect});
  }

  TaskState make_volume() {
    const std::string& name = restore_->member.name;
    const Member* record = find_member(r_.o, name);
    if (record == nullptr)
      return act(CreateMember{name}, "PreparingVolume", preparing(),
                 {rule::kRecordNamesFirst, rule::kIntentBeforeEffect});
    const Volume* v = find_volume(r_.o, volume_name(name));
    if (record->owner_uid != r_.cluster.uid || (v != nullptr && v->member_uid != record->uid)) {
      return restore_refused("MemberForeign",
                             "a FairleadMember or volume with a different owner already exists for " + name);
    }
    if (v == nullptr) {
      return act(CreateVolume{volume_name(name), name, record->uid}, "PreparingVolume", preparing(),
                 {rule::kRecordNamesFirst, rule::kIntentBeforeEffect});
    }
    Journal next = r_.journal;
    next.restore->member.member_uid = record->uid;
    next.restore->member.volume_uid = v->uid;
    return write(std::move(next), "PreparingVolume", preparing(), {rule::kNewOnlyOnce, rule::kIntentBeforeEffect});
  }

  TaskState run_job() {
    const std::string& name = restore_->member.name;
    const std::string text = "Job " + name + " is restoring the snapshot to a new volume";
    const Job* job = find_job(r_.o, name);
    if (job == nullptr) {
      if (q_.source.progress != Progress::kDone) return q_.source;
      const int64_t seen = PLANTED(kOperatorRevisionFalls) ? 0 : highest_revision(r_);
      return act(CreateRestoreJob{name, q_.name, token(), seen + q_.revision_bump}, "Restoring", text,
                 {rule::kValidateBeforeRestore, rule::kRevisionsOnlyRise});
    }
    const TaskState& result = job->state;
    if (PLANTED(kOperatorRestoresUnchecked)) return record({});
    const bool optional = q_.automatic && q_.newest && r_.journal.members.empty() && !r_.cluster.begins_with_restore;
    const bool failed = result.progress == Progress::kFailed;
    // no_data is also set for backups at revision 1, which may hold v2 data that the Job could not read.
    const bool store_is_empty = job->no_data && result.reason == "NotFound";
    if (optional && failed && (store_is_empty || PLANTED(kOperatorUnreadableIsEmpty)))
      return {Progress::kDone, "NoEarlierData", "the store has no backup of a cluster with this name"};
    if (failed) return restore_refused(result.reason, result.message);
    if (result.progress == Progress::kWaiting) {
      return restore_waits("Restoring", result.message.empty() ? text : text + ": " + result.message);
    }
    snapshot_ = job->snapshot;
    if (!q_.source_uid.empty()) snapshot_->cluster_uid = q_.source_uid;
    if (std::optional<TaskState> no = check_restored_data(r_, q_, *job, *snapshot_)) return *no;
    if (q_.dry_run)
      return {Progress::kDone, "DryRunSucceeded", "dry run: would restore " + contents(*snapshot_) + standby_warning()};
    // A cluster without a store of its own learns the completed IDs only from this backup.
    return record(*snapshot_, q_.automatic ? job->restore_ids : std::vector<std::string>());
  }

  TaskState record(const Snapshot& snapshot, const std::vector<std::string>& completed_ids = {}) {
    Journal next = r_.journal;
    add_restore_ids(next, completed_ids);
    next.restore->snapshot = snapshot;
    return write(std::move(next), "SnapshotRestored", "the new volume has " + contents(snapshot),
                 {rule::kIntentBeforeEffect, rule::kValidateBeforeRestore, rule::kRestoreKeepsAccess});
  }

  TaskState back_up_and_replace() {
    snapshot_ = restore_->snapshot;
    if (!needs_safety_backup(r_.o, q_)) return replace();
    const std::string name = safety_backup_name(r_.cluster.name, *restore_);
    const std::string text = "FairleadBackup " + name + " is saving the current data before the restore";
    const std::optional<TaskState>& backup = r_.o.backup;
    if (!backup) return act(CreateBackup{name, q_.name}, "SafetyBackup", text, {rule::kValidateBeforeRestore});
    if (backup->progress == Progress::kWaiting) return restore_waits("SafetyBackup", text);
    if (backup->progress == Progress::kDone) return replace();
    return restore_refused("SafetyBackupFailed",
                           backup->message + "; set safetyBackup: false to restore without a safety backup");
  }

  std::string token() const {
    return r_.cluster.name + "-" + founding_uid(r_.cluster) + "-" + restore_->member.volume_uid;
  }

  TaskState replace() {
    Journal next = r_.journal;
    begin_new_cluster(next, restore_->member, token());
    next.operation = Operation{OperationKind::kRestore, restore_->member.name, "Restored", 0, ""};
    next.restore.reset();
    if (!q_.source_uid.empty()) next.candidates[Candidate::kVolume] = {};  // The user has chosen a claim to restore.
    if (!q_.automatic)
      next.candidates[Candidate::kBackup] = {};
    else if (q_.newest && r_.journal.members.empty() && may_have_later_writes(r_.o.earlier.snapshot, *snapshot_))
      next.candidates[Candidate::kBackup].location = r_.o.earlier.backup;
    close_gate_for_own_data(r_.o, next);
    add_restore_ids(next, {q_.automatic && r_.journal.members.empty() ? r_.cluster.bootstrap_id : "", q_.id});
    // If the cluster is lost before it has reported its own timeline, this point is restored again.
    next.ancestry =
        snapshot_->timeline != 0 ? hex(snapshot_->timeline) + ":" + std::to_string(snapshot_->revision) : "";
    next.last_restore = LastRestore{q_.name, q_.uid, r_.o.now_ms, *snapshot_, r_.cluster.has_store};
    next.revision = std::max(highest_revision(r_), snapshot_->revision) + q_.revision_bump;
    if (!next.credential.empty()) next.credential = kNoCredentialYet;  // The snapshot may have another root password.
    return write(
        std::move(next), "ReplacingMembers", replacing(),
        {rule::kNamesNeverReused, rule::kIntentBeforeEffect, rule::kValidateBeforeRestore, rule::kRevisionsOnlyRise});
  }

  std::string replacing() const { return "starting a new cluster with " + contents(*snapshot_) + standby_warning(); }

  // Until this backup exists, the newest one in the store has the data that the restore has discarded.
  TaskState back_up_restored_data() {
    const std::string done = "the cluster serves " + contents(*snapshot_) + standby_warning();
    if (r_.o.replication.role == Role::kDemoted)
      return {Progress::kFailed, "Superseded", "the data was restored, but the source has replaced this cluster"};
    if (r_.journal.gate != Gate::kOpen || r_.o.replication.any_gated)
      return restore_waits("CheckingSource",
                           "the data is restored, and is served once the source is known to be no primary");
    // A cluster without a store of its own uses that of the source, as it does for the safety backup.
    const bool has_store = r_.cluster.has_store || (q_.has_store && q_.safety_backup && !q_.automatic);
    if (!has_store || PLANTED(kOperatorRestoreWithoutBackup)) return {Progress::kDone, "Restored", done};
    const std::string name = restored_backup_name(r_.cluster.name, *r_.journal.last_restore);
    const std::string text = "FairleadBackup " + name + " is saving the restored data";
    const std::optional<TaskState>& backup = r_.o.backup;
    const TaskState state = backup ? *backup : act(CreateBackup{name, ""}, "BackingUp", text, {rule::kRestoreOwnLine});
    if (state.progress == Progress::kDone) return {Progress::kDone, "Restored", done};
    if (state.progress == Progress::kWaiting && state.reason != "ActionRefused")
      return restore_waits("BackingUp", text);
    return {Progress::kDone, "RestoredWithoutBackup",
            done + ". Take a backup now, because the one after the restore has failed: " + state.message};
  }

  TaskState await_first_member() {
    const Failure failure = failure_of(r_.o, r_.journal.members.front());
    if (failure.reason.empty() || failure.keeps_data) return restore_waits("ReplacingMembers", replacing());
    return {Progress::kFailed, failure.reason,
            "the first restored member failed: " + failure.text + ". Create another FairleadRestore"};
  }

  Round& r_;
  const RestoreRequest& q_;
  const std::optional<Restore>& restore_;
  std::optional<Snapshot> snapshot_;
};

}  // namespace

RestoreReport advance_restore(Round& r, const RestoreRequest& request) { return Restorer(r, request).step(); }

}  // namespace fairlead::plan
