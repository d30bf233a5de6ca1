// The lifecycle of a FairleadBackup: saving, an optional restore test, and deletion on expiry. Each step is a Job.
#include "operator/plan/backups/backups.h"

#include <algorithm>

#include "base/units.h"
#include "operator/plan/round.h"

namespace fairlead::plan {
namespace {

using Step = std::optional<BackupChange>;

const Job* job_of(const BackupsObserved& o, const Backup& b, Task task) {
  for (const Job& job : o.jobs) {
    if (job.owner_uid == b.uid && job.task == task) return &job;
  }
  return nullptr;
}

Step write(const Backup& b, BackupStatus status, TaskState state) {
  status.state = std::move(state);
  if (status == b.status) return std::nullopt;
  return WriteBackup{b.name, std::move(status)};
}

TaskState under_way(const char* reason, const std::string& text, const Job* job) {
  const bool hindered = job != nullptr && !job->state.message.empty();
  return {Progress::kWaiting, reason, hindered ? "Job " + job->name + ": " + job->state.message : text};
}
TaskState saving(const Job* job) { return under_way("Saving", "a Job is saving and verifying the snapshot", job); }
TaskState drilling(const Job* job) {
  return under_way("Verifying", "a Job is restoring the snapshot into a temporary directory", job);
}
TaskState saved(const Snapshot& s) {
  return {Progress::kDone, "Saved", "revision " + std::to_string(s.revision) + " is saved at " + s.location};
}

Step wait_for_cluster(const BackupsObserved& o, const Backup& b) {
  const bool late = o.now_ms - b.created_ms > kRequestPatienceMs;
  return write(b, b.status, cluster_unavailable_state(o, late ? Progress::kFailed : Progress::kWaiting));
}

// The store is recorded in the status before a Job uses it, because the cluster's spec.backup may change.
Step begin(const BackupsObserved& o, const Backup& b) {
  if (!o.reachable) return wait_for_cluster(o, b);
  BackupStatus status = b.status;
  status.store = b.store.empty() ? o.store : b.store;
  if (status.store.empty()) return write(b, b.status, missing_store_state());
  status.cluster_uid = o.cluster_uid;
  return write(b, std::move(status), saving(nullptr));
}

Step save(const BackupsObserved& o, const Backup& b) {
  const Job* job = job_of(o, b, Task::kSave);
  if (job == nullptr) {
    if (o.cluster_uid != b.status.cluster_uid) {
      return write(b, b.status, {Progress::kFailed, "ClusterNotFound", "the cluster was deleted during the backup"});
    }
    return o.reachable ? CreateBackupJob{b.name, Task::kSave} : wait_for_cluster(o, b);
  }
  if (job->state.progress == Progress::kWaiting) return write(b, b.status, saving(job));
  if (job->state.progress == Progress::kFailed) return write(b, b.status, job->state);
  BackupStatus status = b.status;
  status.snapshot = job->snapshot;
  return write(b, std::move(status), b.drill ? drilling(nullptr) : saved(job->snapshot));
}

Step drill(const BackupsObserved& o, const Backup& b) {
  const Job* job = job_of(o, b, Task::kDrill);
  if (job == nullptr) return CreateBackupJob{b.name, Task::kDrill};
  if (job->state.progress == Progress::kWaiting) return write(b, b.status, drilling(job));
  BackupStatus status = b.status;
  if (job->state.progress == Progress::kFailed) {
    status.drill = job->state;
    return write(b, status,
                 {Progress::kFailed, "DrillFailed",
                  "the snapshot was saved, but a restore test of it failed: " + job->state.message});
  }
  const Snapshot& found = job->snapshot;
  status.snapshot = found;
  status.drill = {Progress::kDone, "DrillSucceeded",
                  "restored " + format_count(found.keys, "key") + " with hash " + std::to_string(found.hash)};
  return write(b, status, saved(found));
}

// In a store without conditional writes, two saves of the same second and revision can end as one object.
bool is_snapshot_needed(const BackupsObserved& o, const Backup& b) {
  return std::any_of(o.backups.begin(), o.backups.end(), [&](const Backup& other) {
    return !other.status.expired && other.status.snapshot && other.store_address == b.store_address &&
           other.status.snapshot->location == b.status.snapshot->location;
  });
}

Step remove_snapshot(const BackupsObserved& o, const Backup& b) {
  const Job* job = job_of(o, b, Task::kDelete);
  if (job == nullptr) {
    if (o.restoring) return std::nullopt;
    if (is_snapshot_needed(o, b)) return DeleteBackup{ref(b)};
    return CreateBackupJob{b.name, Task::kDelete};
  }
  if (job->state.progress == Progress::kDone) return DeleteBackup{ref(b)};
  if (job->state.progress == Progress::kWaiting) return std::nullopt;
  if (o.now_ms - job->finished_ms >= kExpiryRetryMs) return DeleteJob{ref(*job)};
  return write(b, b.status, {b.status.state.progress, "RemovalFailed", job->state.message});
}

Step next_step(const BackupsObserved& o, const Backup& b) {
  const bool finished = b.status.state.progress != Progress::kWaiting;
  for (const Task task : {Task::kSave, Task::kDrill}) {
    const Job* job = job_of(o, b, task);
    if (job != nullptr && (finished || (task == Task::kSave && b.status.snapshot))) return DeleteJob{ref(*job)};
  }
  if (finished) return b.status.expired && b.status.snapshot ? remove_snapshot(o, b) : Step();
  if (b.status.cluster_uid.empty()) return begin(o, b);
  return b.status.snapshot ? drill(o, b) : save(o, b);
}

}  // namespace

TaskState cluster_unavailable_state(const BackupsObserved& o, Progress progress) {
  if (o.cluster_uid.empty())
    return {progress, "ClusterNotFound", "the FairleadCluster in spec.clusterRef was not found in this namespace"};
  return {progress, "ClusterUnavailable", "the cluster is unavailable; see its Available condition"};
}

TaskState missing_store_state() {
  return {Progress::kFailed, "NoStore",
          "no backup store is configured: set spec.store, or spec.backup.store in the cluster"};
}

std::vector<BackupChange> plan_backups(const BackupsObserved& observed) {
  std::vector<BackupChange> changes;
  for (const Backup& b : observed.backups) {
    if (Step step = next_step(observed, b)) changes.push_back(std::move(*step));
  }
  for (const Schedule& schedule : observed.schedules) plan_schedule(observed, schedule, &changes);
  return changes;
}

}  // namespace fairlead::plan
