#include "operator/plan/data/restore_checks.h"

#include <algorithm>

#include "base/planted.h"
#include "base/units.h"
#include "operator/plan/pairs/pair.h"

namespace fairlead::plan {
namespace {

using CheckResult = std::optional<TaskState>;  // nothing: the check has passed

// ---- the request

CheckResult check_id_is_new(Round& r, const RestoreRequest& q) {
  if (q.dry_run || q.automatic || q.id.empty()) return std::nullopt;
  const bool is_done = std::ranges::count(r.journal.restore_ids, q.id) != 0 && !PLANTED(kOperatorRestoresAgain);
  if (is_done && r.journal.last_restore && r.journal.last_restore->backup_due)
    return restore_waits("BackingUp", "the data has been restored, and its backup has not finished yet");
  if (is_done && (continues_earlier_data(r.cluster) || r.journal.last_restore))
    return TaskState{Progress::kDone, "AlreadyRestored",
                     "the restore with ID " + q.id + " has already completed and will not run again"};
  if (is_done && !r.cluster.ignores_earlier_data)
    return restore_refused("OtherCluster",
                           "an earlier cluster with this name has completed the restore with ID " + q.id +
                               ", and repeating it would leave that cluster's later writes behind: restore "
                               "its newest data with another ID");
  // The backups of an earlier cluster record the IDs that it has completed.
  if (store_is_unchecked(r.cluster) && !r.cluster.ignores_earlier_data)
    return restore_waits("CheckingStore", "checking in the backup store whether this ID has already completed" +
                                              (store_error(r.o).empty() ? "" : ": " + store_error(r.o)));
  return std::nullopt;
}

CheckResult check_bootstrap_is_new(Round& r, const RestoreRequest& q) {
  if (!q.automatic || r.journal.restore || !may_repeat_bootstrap(r.cluster)) return std::nullopt;
  const std::string or_ignore = "set the annotation fairlead.io/ignore-earlier-data=true";
  if (store_is_unchecked(r.cluster)) {
    const std::string error = store_error(r.o);
    if (!error.empty())
      r.block("", "StoreUnreadable",
              "cannot check the backup store for newer data: " + error + ". Correct the store, or " + or_ignore,
              {rule::kEarlierDataIsReported}, true);
    return restore_waits("CheckingStore", "checking whether the backup store has newer data than this source");
  }
  if (std::ranges::count(r.journal.restore_ids, r.cluster.bootstrap_id) == 0) return std::nullopt;
  const std::string text =
      "an earlier cluster began with spec.bootstrap.restore.source, and has saved newer backups since. "
      "To restore the newest one, remove that field. To restore the same source again, " +
      or_ignore;
  r.block("", "EarlierDataUnusable", text, {rule::kEarlierDataIsReported}, true);
  return restore_waits("EarlierDataUnusable", text);
}

CheckResult check_no_external_members(Round& r, const RestoreRequest&) {
  if (!runs_outside(r.journal)) return std::nullopt;
  return restore_refused("TakeoverBlocked", "members of an external cluster are still in use");
}

CheckResult check_no_second_primary(Round& r, const RestoreRequest& q) {
  if (q.dry_run) return std::nullopt;
  const Role role = r.o.replication.role;
  const bool is_copy = role == Role::kStandby || role == Role::kDemoted ||
                       (role == Role::kUnknown && r.cluster.source == SourceKind::kArchive);
  if (r.cluster.source != SourceKind::kNone && is_copy && !r.journal.members.empty())
    return restore_refused("IsStandby",
                           "a restore could make this cluster a second primary: remove spec.replication first");
  if (const std::optional<Block> objection = objection_to_restore(r.o))
    return source_is_primary(r.o) ? restore_refused("IsStandby", objection->text)
                                  : restore_waits(objection->reason, objection->text);
  return std::nullopt;
}

CheckResult check_members_run(Round& r, const RestoreRequest& q) {
  if (q.dry_run || !hibernated(r.journal)) return std::nullopt;
  return restore_refused("ScaledToZero", "spec.replicas is 0: scale the cluster up first");
}

CheckResult check_safety_backup_has_store(Round& r, const RestoreRequest& q) {
  if (q.dry_run || !needs_safety_backup(r.o, q) || q.has_store || q.source.progress != Progress::kDone)
    return std::nullopt;
  return restore_refused(
      "NoStore",
      "nowhere to back up the current data: set spec.backup.store in the cluster, or set safetyBackup: false");
}

constexpr CheckResult (*kRequestChecks[])(Round&, const RestoreRequest&) = {
    check_id_is_new,         check_bootstrap_is_new, check_no_external_members,
    check_no_second_primary, check_members_run,      check_safety_backup_has_store};

// ---- the restored data

struct Restored {
  const Round& r;
  const RestoreRequest& q;
  const Job& job;
  const Snapshot& snapshot;

  bool is_own() const {
    const std::string& uid = snapshot.cluster_uid;
    return uid == founding_uid(r.cluster) || (q.automatic && !uid.empty() && uid == predecessor(r.cluster));
  }
};

// A user who names an empty backup gets it. So does a recreated cluster if the whole store has no data.
CheckResult check_not_empty(const Restored& data) {
  const auto& [r, q, job, snapshot] = data;
  if (!q.newest || snapshot.revision > 1 || job.has_v2) return std::nullopt;
  const std::string newest = "the newest backup, " + snapshot.location;
  if (data.is_own() && (r.journal.seeded || highest_revision(r) > 1))
    return restore_refused(
        "EmptySnapshot", newest + ", is from before the cluster had any data: to restore it anyway, name it in source");
  const bool is_all_there_is = job.no_data && q.automatic && !r.cluster.begins_with_restore;
  if (data.is_own() || job.has_users || is_all_there_is) return std::nullopt;
  return restore_refused("EmptySnapshot",
                         newest +
                             ", is from a cluster that was never written to: set source.path in a FairleadRestore to "
                             "select another one; fairleadctl snapshot list shows all backups");
}

CheckResult check_own_cluster(const Restored& data) {
  const auto& [r, q, job, snapshot] = data;
  const bool may_be_left_over =
      !q.automatic && !q.id.empty() && r.cluster.restores_earlier_data && r.journal.candidates.has(Candidate::kEarlier);
  if (data.is_own() || q.allow_other_cluster || (r.journal.members.empty() && !may_be_left_over)) return std::nullopt;
  return restore_refused("OtherCluster",
                         "the snapshot is not from this FairleadCluster: set allowOtherCluster to restore it");
}

CheckResult check_fits_quota(const Restored& data) {
  const int64_t quota = data.r.journal.target.quota_bytes;
  if (quota == 0 || data.job.data_bytes <= quota) return std::nullopt;
  return restore_refused("DataTooLarge",
                         "the restored data (" + format_bytes(data.job.data_bytes) +
                             ") exceeds the database quota (a third of spec.storage.size): increase spec.storage.size");
}

// The operator authenticates with its certificate. Users need their previous password or the one from spec.auth.
CheckResult check_access(const Restored& data) {
  const Auth& auth = data.r.o.auth;
  const bool gets_in =
      data.r.journal.target.clients != Transport::kPlain && (data.is_own() || (auth.wanted && auth.error.empty()));
  if (!data.job.auth_enabled || gets_in || PLANTED(kOperatorLocksOut)) return std::nullopt;
  return restore_refused(
      "AuthEnabledInSnapshot",
      "the snapshot has authentication enabled: set spec.tls and spec.auth in the cluster, or set users: Reset");
}

constexpr CheckResult (*kDataChecks[])(const Restored&) = {check_not_empty, check_own_cluster, check_fits_quota,
                                                           check_access};

}  // namespace

bool needs_safety_backup(const Observed& o, const RestoreRequest& q) {
  return q.safety_backup && !o.cluster.journal.members.empty() && !all_data_lost(o);
}

std::optional<TaskState> check_restore_request(Round& r, const RestoreRequest& q) {
  for (const auto check : kRequestChecks)
    if (CheckResult result = check(r, q)) return result;
  return std::nullopt;
}

std::optional<TaskState> check_restored_data(const Round& r, const RestoreRequest& q, const Job& job,
                                             const Snapshot& snapshot) {
  for (const auto check : kDataChecks)
    if (CheckResult result = check({r, q, job, snapshot})) return result;
  return std::nullopt;
}

}  // namespace fairlead::plan
