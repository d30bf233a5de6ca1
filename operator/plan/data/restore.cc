// Runs a FairleadRestore. A Job restores the snapshot to the volume of a new member while the cluster keeps serving, so
// a failed restore changes nothing (rule ValidateBeforeRestore). After a safety backup, one journal write makes that member the first of a
// new cluster, as in a quorum recovery.
#include <algorithm>

#include "base/planted.h"
#include "base/text.h"
#include "base/units.h"
#include "operator/plan/pairs/pair.h"
#include "operator/plan/round.h"

namespace fairlead::plan {
namespace {

constexpr TimeMs kRestoreCheckMs = 1000;
constexpr int64_t kRevisionStep = 100'000'000;  // a tenth of the usual bump

int64_t highest_revision(const Round& r) {
  int64_t revision = r.journal.revision;
  for (const Endpoint& e : r.o.endpoints) revision = std::max(revision, e.answered ? e.revision : 0);
  return revision;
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
  static TaskState waiting(std::string reason, std::string text) {
    return {Progress::kWaiting, std::move(reason), std::move(text)};
  }
  static TaskState refused(std::string reason, const std::string& text) {
    return {Progress::kFailed, std::move(reason), text + ". The cluster was not changed"};
  }

  TaskState next_step() {
    if (r_.journal.last_restore && r_.journal.last_restore->uid == q_.uid) return first_member();
    const std::vector<std::string>& done = r_.journal.restore_ids;
    const bool runs_once = !q_.dry_run && !q_.automatic && !q_.id.empty();
    const bool is_done = runs_once && std::ranges::count(done, q_.id) != 0 && !PLANTED(kOperatorRestoresAgain);
    if (is_done && r_.journal.last_restore && r_.journal.last_restore->backup_due)
      return waiting("BackingUp", "the data has been restored, and its backup has not finished yet");
    if (is_done && (continues_earlier_data(r_.cluster) || r_.journal.last_restore))
      return {Progress::kDone, "AlreadyRestored",
              "the restore with ID " + q_.id + " has already completed and will not run again"};
    if (is_done && !r_.cluster.ignores_earlier_data)
      return refused("OtherCluster", "an earlier cluster with this name has completed the restore with ID " + q_.id +
                                         ", and repeating it would leave that cluster's later writes behind: restore "
                                         "its newest data with another ID");
    // The backups of an earlier cluster record the IDs that it has completed.
    if (runs_once && store_is_unchecked(r_.cluster) && !r_.cluster.ignores_earlier_data)
      return waiting("CheckingStore", "checking in the backup store whether this ID has already completed" +
                                          (store_error(r_.o).empty() ? "" : ": " + store_error(r_.o)));
    if (std::optional<TaskState> wait = check_bootstrap_is_new()) return *wait;
    if (std::optional<TaskState> no = obstacle()) return *no;
    if (!restore_) return begin();
    if (!restore_->member.bound()) return make_volume();
    if (!failure_of(r_.o, restore_->member).reason.empty()) {
      return refused("VolumeLost", "the volume or the FairleadMember of " + restore_->member.name + " was deleted");
    }
    return restore_->snapshot ? back_up_and_replace() : run_job();
  }

  bool needs_safety_backup() const { return q_.safety_backup && !r_.journal.members.empty() && !all_data_lost(r_.o); }

  std::optional<TaskState> obstacle() const {
    if (runs_outside(r_.journal)) return refused("TakeoverBlocked", "members of an external cluster are still in use");
    if (q_.dry_run) return std::nullopt;
    const Role role = r_.o.replication.role;
    const bool is_copy = role == Role::kStandby || role == Role::kDemoted ||
                         (role == Role::kUnknown && r_.cluster.source == SourceKind::kArchive);
    if (r_.cluster.source != SourceKind::kNone && is_copy && !r_.journal.members.empty())
      return refused("IsStandby", "a restore could make this cluster a second primary: remove spec.replication first");
    if (const std::optional<Block> objection = objection_to_restore(r_.o))
      return source_is_primary(r_.o) ? refused("IsStandby", objection->text)
                                     : waiting(objection->reason, objection->text);
    if (hibernated(r_.journal)) return refused("ScaledToZero", "spec.replicas is 0: scale the cluster up first");
    if (needs_safety_backup() && !q_.has_store && q_.source.progress == Progress::kDone) {
      return refused(
          "NoStore",
          "nowhere to back up the current data: set spec.backup.store in the cluster, or set safetyBackup: false");
    }
    return std::nullopt;
  }

  // If the API server recently rejected the action, it is skipped and the restore's status reports the error.
  TaskState act(Change change, const char* reason, const std::string& text, std::vector<int> rules) {
    for (const Refusal& refusal : r_.o.refusals) {
      if (refusal.action == describe(change)) return waiting("ActionRefused", refusal.text);
    }
    r_.act(std::move(change), reason, text, std::move(rules));
    return waiting(reason, text);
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
    if (names.empty()) return waiting("PreparingVolume", preparing());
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
      return refused("MemberForeign", "a FairleadMember or volume with a different owner already exists for " + name);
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
    if (failed) return refused(result.reason, result.message);
    if (result.progress == Progress::kWaiting) {
      return waiting("Restoring", result.message.empty() ? text : text + ": " + result.message);
    }
    snapshot_ = job->snapshot;
    if (!q_.source_uid.empty()) snapshot_->cluster_uid = q_.source_uid;
    if (std::optional<TaskState> no = check_restored_data(*job)) return *no;
    if (q_.dry_run)
      return {Progress::kDone, "DryRunSucceeded", "dry run: would restore " + contents(*snapshot_) + standby_warning()};
    // A cluster without a store of its own learns the completed IDs only from this backup.
    return record(*snapshot_, q_.automatic ? job->restore_ids : std::vector<std::string>());
  }

  // Rejects restored data that this cluster must not use.
  std::optional<TaskState> check_restored_data(const Job& job) const {
    const std::string& uid = snapshot_->cluster_uid;
    const bool own =
        uid == founding_uid(r_.cluster) || (q_.automatic && !uid.empty() && uid == predecessor(r_.cluster));
    if (!own && q_.newest && snapshot_->revision <= 1 && !job.has_v2 &&
        (!job.no_data || r_.cluster.begins_with_restore || !q_.automatic)) {
      return refused("EmptySnapshot",
                     "the newest backup, " + snapshot_->location +
                         ", is from a cluster that was never written to: set source.path in a FairleadRestore to "
                         "select another one; fairleadctl snapshot list shows all backups");
    }
    if (q_.newest && snapshot_->revision <= 1 && !job.has_v2 && (r_.journal.seeded || highest_revision(r_) > 1) && own)
      return refused("EmptySnapshot",
                     "the newest backup, " + snapshot_->location +
                         ", is from before the cluster had any data: to restore it anyway, name it in source");
    const bool may_be_left_over = !q_.automatic && !q_.id.empty() && r_.cluster.restores_earlier_data &&
                                  !r_.journal.store_check.found.cluster_uid.empty();
    if (!own && !q_.allow_other_cluster && (!r_.journal.members.empty() || may_be_left_over)) {
      return refused("OtherCluster",
                     "the snapshot is not from this FairleadCluster: set allowOtherCluster to restore it");
    }
    const Target& target = r_.journal.target;
    if (target.quota_bytes != 0 && job.data_bytes > target.quota_bytes) {
      return refused("DataTooLarge",
                     "the restored data (" + format_bytes(job.data_bytes) +
                         ") exceeds the database quota (a third of spec.storage.size): increase spec.storage.size");
    }
    // The operator authenticates with its certificate. Users need their previous password or the one from spec.auth.
    const bool gets_in = target.clients != Transport::kPlain && (own || (r_.o.auth.wanted && r_.o.auth.error.empty()));
    if (job.auth_enabled && !gets_in && !PLANTED(kOperatorLocksOut)) {
      return refused(
          "AuthEnabledInSnapshot",
          "the snapshot has authentication enabled: set spec.tls and spec.auth in the cluster, or set users: Reset");
    }
    return std::nullopt;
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
    if (!needs_safety_backup()) return replace();
    const std::string name = safety_backup_name(r_.cluster.name, *restore_);
    const std::string text = "FairleadBackup " + name + " is saving the current data before the restore";
    const std::optional<TaskState>& backup = r_.o.backup;
    if (!backup) return act(CreateBackup{name, q_.name}, "SafetyBackup", text, {rule::kValidateBeforeRestore});
    if (backup->progress == Progress::kWaiting) return waiting("SafetyBackup", text);
    if (backup->progress == Progress::kDone) return replace();
    return refused("SafetyBackupFailed",
                   backup->message + "; set safetyBackup: false to restore without a safety backup");
  }

  std::optional<TaskState> check_bootstrap_is_new() {
    if (!q_.automatic || restore_ || !may_repeat_bootstrap(r_.cluster)) return std::nullopt;
    const std::string or_ignore = "set the annotation fairlead.io/ignore-earlier-data=true";
    if (store_is_unchecked(r_.cluster)) {
      const std::string error = store_error(r_.o);
      if (!error.empty())
        r_.block("", "StoreUnreadable",
                 "cannot check the backup store for newer data: " + error + ". Correct the store, or " + or_ignore,
                 {rule::kEarlierDataIsReported}, true);
      return waiting("CheckingStore", "checking whether the backup store has newer data than this source");
    }
    if (std::ranges::count(r_.journal.restore_ids, r_.cluster.bootstrap_id) == 0) return std::nullopt;
    const std::string text =
        "an earlier cluster began with spec.bootstrap.restore.source, and has saved newer backups since. "
        "To restore the newest one, remove that field. To restore the same source again, " +
        or_ignore;
    r_.block("", "EarlierDataUnusable", text, {rule::kEarlierDataIsReported}, true);
    return waiting("EarlierDataUnusable", text);
  }

  std::string token() const {
    return r_.cluster.name + "-" + founding_uid(r_.cluster) + "-" + restore_->member.volume_uid;
  }

  TaskState replace() {
    Journal next = r_.journal;
    begin_new_cluster(next, restore_->member, token());
    next.operation = Operation{OperationKind::kRestore, restore_->member.name, "Restored", 0, ""};
    next.restore.reset();
    if (!q_.source_uid.empty()) next.store_check.unused_volume.clear();  // The user has chosen a claim to restore.
    if (!q_.automatic)
      next.store_check.unused_backup.clear();
    else if (q_.newest && r_.journal.members.empty() && may_have_later_writes(r_.o.earlier.snapshot, *snapshot_))
      next.store_check.unused_backup = r_.o.earlier.backup;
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
      return waiting("CheckingSource", "the data is restored, and is served once the source is known to be no primary");
    // A cluster without a store of its own uses that of the source, as it does for the safety backup.
    const bool has_store = r_.cluster.has_store || (q_.has_store && q_.safety_backup && !q_.automatic);
    if (!has_store || PLANTED(kOperatorRestoreWithoutBackup)) return {Progress::kDone, "Restored", done};
    const std::string name = restored_backup_name(r_.cluster.name, *r_.journal.last_restore);
    const std::string text = "FairleadBackup " + name + " is saving the restored data";
    const std::optional<TaskState>& backup = r_.o.backup;
    const TaskState state = backup ? *backup : act(CreateBackup{name, ""}, "BackingUp", text, {rule::kRestoreOwnLine});
    if (state.progress == Progress::kDone) return {Progress::kDone, "Restored", done};
    if (state.progress == Progress::kWaiting && state.reason != "ActionRefused") return waiting("BackingUp", text);
    return {Progress::kDone, "RestoredWithoutBackup",
            done + ". Take a backup now, because the one after the restore has failed: " + state.message};
  }

  TaskState first_member() {
    snapshot_ = r_.journal.last_restore->snapshot;
    if (r_.journal.seeded) return {Progress::kFailed, "Superseded", "the restored data was replaced with the source's"};
    if (r_.journal.cluster_id) return back_up_restored_data();
    const Failure failure = failure_of(r_.o, r_.journal.members.front());
    if (failure.reason.empty() || failure.keeps_data) return waiting("ReplacingMembers", replacing());
    return {Progress::kFailed, failure.reason,
            "the first restored member failed: " + failure.text + ". Create another FairleadRestore"};
  }

  Round& r_;
  const RestoreRequest& q_;
  const std::optional<Restore>& restore_;
  std::optional<Snapshot> snapshot_;
};

const RestoreRequest* unfinished(const Round& r, const std::string& uid) {
  for (const RestoreRequest& q : r.o.restores) {
    if (q.finished_ms == 0 && (uid.empty() || q.uid == uid)) return &q;
  }
  return nullptr;
}

// A restore that has replaced the members stays active until its status is final. Otherwise it would run twice.
const RestoreRequest* active_restore(const Round& r) {
  if (r.journal.restore) return unfinished(r, r.journal.restore->uid);
  const RestoreRequest* last = r.journal.last_restore ? unfinished(r, r.journal.last_restore->uid) : nullptr;
  if (last != nullptr) return last;
  for (const RestoreRequest& q : r.o.restores)
    if (q.automatic && q.finished_ms == 0 && r.journal.members.empty() && r.cluster.restores_earlier_data) return &q;
  return unfinished(r, "");
}

// A restore with an ID that arrives together with a recreated cluster may have run before, or have been refused, without
// a record in the store. Returns true while the automatic restore has to wait for such restores to be refused.
bool refuse_leftover_restores(Round& r, const RestoreRequest& turn) {
  const bool found_data = r.journal.restore && r.journal.restore->snapshot;
  if (!found_data || !turn.automatic || !r.journal.members.empty() || r.cluster.begins_with_restore) return false;
  const bool is_checking = store_is_unchecked(r.cluster) && store_error(r.o).empty();
  bool waits = false;
  for (const RestoreRequest& q : r.o.restores) {
    if (q.finished_ms != 0 || q.automatic || q.dry_run || q.id.empty()) continue;
    if (std::ranges::count(r.journal.restore_ids, q.id) != 0) continue;
    waits = true;
    if (is_checking) continue;
    r.report_restore({q.name,
                      {Progress::kFailed, "LeftOver",
                       "the cluster was created again with its earlier data, and this restore may be left over from "
                       "before: remove it from your manifests, or create it again if it should replace that data"},
                      {}});
  }
  if (waits) r.wake_at(r.o.now_ms + kRestoreCheckMs);
  return waits;
}

// The backup that ends a restore is also taken if the FairleadRestore was deleted after it had replaced the members.
// Returns true if other restores have to wait.
bool finish_last_restore(Round& r) {
  const std::optional<LastRestore>& last = r.journal.last_restore;
  if (!last || !last->backup_due || r.journal.restore || unfinished(r, last->uid) != nullptr) return false;
  RestoreRequest request;
  request.name = last->name;
  request.uid = last->uid;
  const TaskState state = Restorer(r, request).step().state;
  if (state.progress == Progress::kWaiting) {
    if (state.reason != "BackingUp") return false;
    r.block("", "Restoring", state.message, {rule::kRestoreOwnLine}, false);
    r.wake_at(r.o.now_ms + kRestoreCheckMs);
    set_restore_status(r, state);
    return true;
  }
  Journal next = r.journal;
  next.last_restore->backup_due = false;
  r.write(std::move(next), "RestoreEnded", "FairleadRestore " + last->name + ": " + state.message,
          {rule::kRestoreOwnLine});
  return true;
}

void release_restore_volume(Round& r) {
  Journal next = r.journal;
  add_former_member(next, {next.restore->member.name, MemberId(), false, true});
  next.restore.reset();
  r.write(std::move(next), "RestoreEnded", "FairleadRestore " + r.journal.restore->name + " no longer needs its volume",
          {rule::kOrderlyDeparture, rule::kIntentBeforeEffect});
}

}  // namespace

std::string predecessor(const Cluster& cluster) {
  const std::optional<LastRestore>& last = cluster.journal.last_restore;
  return last && last->snapshot.cluster_uid != founding_uid(cluster) ? last->snapshot.cluster_uid : "";
}

void delete_restore_jobs(Round& r) {
  const std::optional<Restore>& restore = r.journal.restore;
  for (const Job& job : r.o.jobs) {
    const bool needed = job.task == Task::kList || (restore && restore->member.name == job.name && !restore->snapshot);
    if ((!needed || r.cluster.terminating) && !r.acted())
      r.act(DeleteJob{ref(job)}, "Cleanup", "deleting the restore Job to release its volumes",
            {rule::kCheckOwnership, rule::kVolumeHasOneUser});
  }
}

void restore(Round& r) {
  delete_restore_jobs(r);
  if (r.acted() || !reconcile_automatic_restore(r) || finish_last_restore(r)) return;
  const RestoreRequest* turn = active_restore(r);
  if (turn == nullptr) {
    if (r.journal.restore) release_restore_volume(r);
    return;
  }
  if (refuse_leftover_restores(r, *turn)) return;
  const RestoreReport report = Restorer(r, *turn).step();
  r.report_restore(report);
  r.block("", "Restoring", "FairleadRestore " + turn->name + ": " + report.state.message,
          {rule::kValidateBeforeRestore}, false);
  r.wake_at(r.o.now_ms + kRestoreCheckMs);
  set_restore_status(r, {Progress::kWaiting, "OtherRestore", "waiting for FairleadRestore " + turn->name}, turn);
}

void set_restore_status(Round& r, const TaskState& state, const RestoreRequest* except) {
  for (const RestoreRequest& q : r.o.restores) {
    if (q.finished_ms == 0 && &q != except) r.report_restore({q.name, state, {}});
  }
}

void end_restore(Round& r) {
  // Apply spec.auth before scaling up, which may take long. The snapshot may have no password or an old one.
  if (r.o.auth.wanted && r.o.auth.error.empty()) {
    const Pod* pod = own_pod(r.o, r.journal.members.front());
    if (pod == nullptr || !pod->ready || !r.o.auth.answered) return;
    reconcile_auth(r);
    if (r.acted()) return;
  }
  Journal next = r.journal;
  next.operation.reset();
  r.write(std::move(next), "Restored", "the new cluster is serving; adding the remaining members",
          {rule::kOneChangeAtATime});
}

void record_ancestry(Round& r) {
  constexpr size_t kBranchesMax = 16;
  const ReplicationState& state = r.o.replication;
  if (!r.cluster.has_store || !r.journal.cluster_id || !state.records_ancestry || state.is_drill() ||
      r.journal.gate != Gate::kOpen)
    return;
  const std::vector<Branch>& line = state.ancestry;
  const auto up_to = [](const Branch& child) {
    return ":" + std::to_string(std::max<int64_t>(1, child.branch_revision)) + ",";
  };
  Journal next = r.journal;
  next.ancestry.clear();
  for (size_t i = line.size() - std::min(line.size(), kBranchesMax); i < line.size(); ++i) {
    if (i == 0 && line[i].origin == Origin::kRestore) next.ancestry = "0";  // The backup had no timeline.
    next.ancestry += (next.ancestry.empty() ? "" : up_to(line[i])) + hex(line[i].id);
  }
  if (next.ancestry != r.journal.ancestry)
    r.write(std::move(next), "TimelineRecorded", "recording the cluster's timeline, which an automatic restore follows",
            {rule::kRestoreOwnLine});
}

void record_revision(Round& r) {
  // Either value proves that the CRD has the revision field. An older CRD would prune it after every write.
  if (!r.cluster.has_store && r.journal.revision == 0) return;
  const int64_t revision = highest_revision(r);
  if (revision - r.journal.revision < kRevisionStep || cluster_ids_differ(r.o)) return;
  Journal next = r.journal;
  next.revision = revision;
  r.write(std::move(next), "RevisionRecorded",
          "recording the current revision, so that a restore can start above it even if all members are lost",
          {rule::kRevisionsOnlyRise});
}

}  // namespace fairlead::plan
