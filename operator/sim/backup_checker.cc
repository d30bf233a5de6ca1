#include "operator/sim/backup_checker.h"

#include <algorithm>

#include "base/text.h"
#include "operator/controller/results.h"
#include "operator/plan/rules.h"

namespace fairlead::apisim {
namespace {

namespace rule = plan::rule;
using kube::at;
using kube::string_at;
using ops::is_condition_true;

bool has(const Json& command, const std::string& word) {
  return std::find(command.begin(), command.end(), word) != command.end();
}

std::string claim_of(const Json& pod_spec) {
  for (const Json& volume : at(pod_spec, {"volumes"})) {
    if (string_at(volume, {"name"}) == "data") return string_at(volume, {"persistentVolumeClaim", "claimName"});
  }
  return "";
}

}  // namespace

const Json& BackupChecker::find(const char* resource, const Json& in_namespace_of, const std::string& name) {
  static const Json kNull;
  const auto it = objects_[resource].find({kube::namespace_of(in_namespace_of), name});
  return it == objects_[resource].end() ? kNull : *it->second;
}

void BackupChecker::check_any_write(const WriteRecord& r) {
  if (r.gvr.resource != "pods" || r.after == nullptr || string_at(*r.after, {"status", "phase"}) != "Succeeded") return;
  for (const Json& c : at(*r.after, {"status", "containerStatuses"})) {
    restored_[claim_of(at(*r.after, {"spec"}))] =
        Json::parse(string_at(c, {"state", "terminated", "message"}), nullptr, false);
  }
}

bool BackupChecker::check_operator_write(const WriteRecord& r, bool deleted) {
  const std::string& kind = r.gvr.resource;
  if (kind == "persistentvolumeclaims" && deleted) {
    const Json& cluster = find("fairleadclusters", *r.before, kube::labels_of(*r.before)["fairlead.io/cluster"]);
    const Json& members = at(cluster, {"status", "intent", "members"});
    const bool live = std::any_of(members.begin(), members.end(), [&](const Json& m) {
      return string_at(m, {"volumeUID"}) == r.uid && !string_at(cluster, {"status", "clusterID"}).empty();
    });
    expect_(!live || at(cluster, {"spec", "backup"}).is_null() || has_complete_backup(kube::uid_of(cluster), "-final-"),
            rule::kOrderlyDeparture, "deletes a volume before the final backup is complete");
  }
  if (kind == "jobs" && r.before == nullptr) check_job_creation(*r.after);
  if (kind == "fairleadbackups") check_backup_write(r, deleted);
  if (kind == "fairleadrestores" && deleted) {
    expect_(!kube::controller_of(*r.before).is_null(), rule::kCheckOwnership,
            "deletes a FairleadRestore that a user created");
  }
  if (kind == "fairleadbackupschedules")
    expect_(r.subresource == "status", rule::kLiveReads, "changes a backup schedule outside its status");
  return kind == "jobs" || kind == "fairleadbackups" || kind == "fairleadrestores" || kind == "fairleadbackupschedules";
}

// An emptied volume is detected by its server's restarts.
bool BackupChecker::has_data(const Json& cluster) {
  for (const Json& m : at(cluster, {"status", "intent", "members"})) {
    const std::string name = string_at(m, {"name"});
    const Json& pod = find("pods", cluster, name);
    const Json& containers = at(pod, {"status", "containerStatuses"});
    const bool crashes =
        !containers.empty() && !at(containers[0], {"lastState"}).is_null() && !is_condition_true(pod, "Ready");
    const bool kept =
        kube::uid_of(find("persistentvolumeclaims", cluster, "data-" + name)) == string_at(m, {"volumeUID"});
    if (at(m, {"started"}) == true && kept && !crashes) return true;
  }
  return false;
}

bool BackupChecker::has_complete_backup(const std::string& cluster_uid, const char* name_part) {
  const auto& backups = objects_["fairleadbackups"];
  return std::any_of(backups.begin(), backups.end(), [&](const auto& b) {
    const std::string names = b.first.name + " for:" + kube::labels_of(*b.second)["fairlead.io/restore"] + ";";
    return is_condition_true(*b.second, "Complete") && string_at(*b.second, {"status", "clusterUID"}) == cluster_uid &&
           names.find(name_part) != std::string::npos;
  });
}

void BackupChecker::check_restore(const Json& before, const Json& after) {
  const Json& intent = at(after, {"status", "intent"});
  const Json& restore = find("fairleadrestores", after, string_at(intent, {"lastRestore", "name"}));
  const Json& spec = at(restore, {"spec"});
  const bool first = at(before, {"status", "intent", "members"}).empty();
  expect_(at(spec, {"dryRun"}) == false && !is_condition_true(restore, "Failed"), rule::kNoSilentRecovery,
          "replaces the members without an active FairleadRestore");
  expect_(++run_counts_[kube::uid_of(restore)] == 1, rule::kIntentBeforeEffect, "a restore is carried out twice");
  if (!kube::controller_of(restore).is_null() && !first) {
    expect_(string_at(before, {"spec", "repair", "totalLoss"}) == "RestoreLatestVerified" && !has_data(before),
            rule::kNoSilentRecovery, "restores automatically although data exists or spec.repair.totalLoss forbids it");
  }
  const Json& result = restored_["data-" + string_at(intent, {"operation", "member"})];
  const Json& last = at(before, {"status", "intent", "lastRestore", "snapshot"});
  const auto timeline = [](const Json& snapshot) {
    return parse_integer<uint64_t>(string_at(snapshot, {"timeline"}), 16).value_or(0);
  };
  expect_(kube::controller_of(restore).is_null() || timeline(last) == 0 || timeline(result) != timeline(last) ||
              at(result, {"revision"}) <= at(last, {"revision"}),
          rule::kRestoreOwnLine, "an automatic restore brings back writes that the last restore has discarded");
  expect_(result.contains("restored"), rule::kValidateBeforeRestore,
          "stops the members before the snapshot is restored to the new volume");
  if (const Json& revision = at(spec, {"source", "revision"}); !revision.is_null())
    expect_(at(result, {"restored", "revision"}) == revision, rule::kValidateBeforeRestore,
            "restores another revision than the requested one");
  const bool again = result.contains("name") &&
                     at(result, {"name"}) == at(before, {"status", "intent", "lastRestore", "snapshot", "clusterUID"});
  const bool own =
      string_at(result, {"name"}) == kube::uid_of(after) || again || !at(spec, {"source", "dataVolume"}).is_null();
  expect_(own || first || at(spec, {"allowOtherCluster"}) == true, rule::kValidateBeforeRestore,
          "restores another cluster's snapshot without allowOtherCluster");
  const std::string name_part = " for:" + kube::name_of(restore) + ";";
  expect_(at(spec, {"safetyBackup"}) == false || !has_data(before) ||
              has_complete_backup(kube::uid_of(after), name_part.c_str()),
          rule::kValidateBeforeRestore, "members stop before the safety backup is complete");
  expect_(at(result, {"restored", "authEnabled"}) != true || own || !at(after, {"spec", "auth"}).is_null(),
          rule::kRestoreKeepsAccess, "restores another cluster's users without a root password in spec.auth");
}

void BackupChecker::check_job_creation(const Json& job) {
  const Json& pod = at(job, {"spec", "template"});
  const Json& command = at(at(pod, {"spec", "containers"})[0], {"command"});
  const Json& cluster = find("fairleadclusters", job, kube::labels_of(job)["fairlead.io/job-of"]);
  expect_(at(pod, {"spec", "automountServiceAccountToken"}) == false, rule::kCheckOwnership,
          "a Job must not mount a service account token");
  expect_(!kube::labels_of(pod).contains("fairlead.io/cluster"), rule::kCheckOwnership,
          "the cluster's Services would select a Job's pod");
  const std::string founder = string_at(cluster, {"status", "intent", "foundingUID"});
  if (has(command, "save"))
    expect_(has(command, "--name=" + (founder.empty() ? kube::uid_of(cluster) : founder)),
            rule::kBackupsNeverOverwritten, "the backup's --name must be the UID that the cluster was founded with");
  if (const Json& owner = kube::controller_of(job);
      at(owner, {"kind"}) == "FairleadOperation" && !has(command, "list")) {
    expect_(++run_counts_[string_at(owner, {"uid"})] == 1, rule::kIntentBeforeEffect, "runs a role change twice");
    expect_(has(command, "--timeline=" + string_at(cluster, {"status", "replication", "timeline"})),
            rule::kTasksRunOnce, "a role change is not limited to the current timeline");
  }
  if (has(command, "delete")) {
    check_snapshot_deletion(find("fairleadbackups", job, string_at(kube::controller_of(job), {"name"})));
  }
  const std::string claim = claim_of(at(pod, {"spec"}));
  if (claim.empty()) return;
  const Json& intent = at(cluster, {"status", "intent", "restore"});
  expect_(kube::uid_of(find("persistentvolumeclaims", job, claim)) == string_at(intent, {"volumeUID"}),
          rule::kVolumeHasOneUser, "a Job writes to a volume that was not recorded for it");
  const Json& restore = find("fairleadrestores", job, string_at(intent, {"name"}));
  expect_(at(restore, {"spec", "bumpRevision"}) == 0 || has(command, "--mark-compacted"), rule::kRevisionsOnlyRise,
          "bumps the revision without --mark-compacted");
}

void BackupChecker::check_snapshot_deletion(const Json& backup) {
  const auto& all = objects_["fairleadbackups"];
  const bool succeeded = std::any_of(all.begin(), all.end(), [&](const auto& other) {
    const Json& status = at(*other.second, {"status"});
    return is_condition_true(*other.second, "Complete") && at(status, {"expired"}) != true &&
           at(status, {"clusterUID"}) == at(backup, {"status", "clusterUID"}) &&
           string_at(status, {"snapshot", "time"}) >= string_at(backup, {"status", "snapshot", "time"});
  });
  expect_(at(backup, {"status", "expired"}) == true, rule::kIntentBeforeEffect,
          "deletes a snapshot before its backup is marked as expired");
  expect_(succeeded, rule::kLastGoodBackupStays, "the newest good backup is removed");
}

void BackupChecker::check_backup_write(const WriteRecord& r, bool deleted) {
  if (r.before == nullptr)
    return expect_(++run_counts_[r.key.name] == 1, rule::kRecordNamesFirst, "creates the same FairleadBackup twice");
  if (deleted)
    return expect_(kube::labels_of(*r.before).contains("fairlead.io/schedule"), rule::kCheckOwnership,
                   "deletes a FairleadBackup that no schedule created");
  expect_(!is_condition_true(*r.before, "Complete") || is_condition_true(*r.after, "Complete"),
          rule::kIntentBeforeEffect, "a backup's Complete condition was reset");
  expect_(!is_condition_true(*r.after, "Complete") || !string_at(*r.after, {"status", "snapshot", "sha256"}).empty(),
          rule::kUnknownIsNotHealthy, "a backup is Complete without a snapshot checksum");
}

}  // namespace fairlead::apisim
