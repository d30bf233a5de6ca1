// Plans the FairleadBackups and FairleadBackupSchedules of one cluster. It is separate from the cluster planner,
// because backups outlive their cluster and hundreds of them must not slow down repairs.
//
// plan_backups() is a pure function. Progress is recorded in each object's status: a Job's result is written before the
// Job is deleted, and a backup is marked as expired before its snapshot is deleted. One call returns at most one change
// per object, and the changes are independent of each other.
#pragma once

#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "base/retention.h"
#include "operator/plan/decision.h"

namespace fairlead::plan {

// Limits for each schedule.
inline constexpr int kBackupsActiveMax = 3;    // concurrent backups, with concurrencyPolicy Allow
inline constexpr int kBackupsExpiringMax = 3;  // concurrent deletions of expired backups
inline constexpr int kFailedBackupsKept = 3;   // most recent failed backups to keep
// Limits the FairleadBackups that no retention policy covers. The oldest objects are deleted, but not their snapshots.
inline constexpr int kBackupObjectsMax = 500;
inline constexpr TimeMs kExpiryRetryMs = 600'000;  // delay before retrying a failed snapshot deletion

struct BackupStatus {
  TaskState state;
  TaskState drill;          // The result of the restore test; drill.reason is empty until it finishes.
  std::string cluster_uid;  // empty until the backup starts
  std::string store;        // S3 bucket or volume settings as JSON, which the planner does not parse
  std::optional<Snapshot> snapshot;
  bool expired = false;  // The retention policy has selected the backup for deletion.

  bool operator==(const BackupStatus&) const = default;
};

struct Backup : ObjectRef {
  TimeMs created_ms = 0;
  std::string schedule;  // empty for a manual backup
  TimeMs due_ms = 0;     // scheduled time
  std::string store;     // If empty, the cluster's store is used.
  bool drill = false;    // Verify the backup with a restore test.
  BackupStatus status;
  std::string store_address;  // the S3 endpoint or PVC name from status.store; the snapshot's URL lacks this part
};

struct DrillResult {
  std::string backup;  // FairleadBackup name
  TimeMs time_ms = 0;
  bool succeeded = false;
  int64_t keys = 0;  // number of restored keys
  int64_t hash = 0;  // HashKV of the restored data

  bool operator==(const DrillResult&) const = default;
};

struct ScheduleStatus {
  int64_t generation = 0;  // observedGeneration
  TimeMs last_due_ms = 0;  // last scheduled time that was handled
  TimeMs next_ms = 0;      // next scheduled time
  TimeMs last_success_ms = 0;
  int64_t runs = 0;  // number of backups started
  int64_t backups_without_key = 0;
  std::optional<DrillResult> last_drill;
  // Conditions: kDone is True, kFailed is False, kWaiting is Unknown. `verified` is the last restore test's result.
  TaskState ready, last_backup, verified;

  bool operator==(const ScheduleStatus&) const = default;
};

enum class Concurrency { kForbid, kAllow, kReplace };

struct Schedule : ObjectRef {
  int64_t generation = 0;
  TimeMs created_ms = 0;
  std::string error;   // set if the cron expression or the time zone is invalid
  TimeMs due_ms = 0;   // latest scheduled time since the last backup, or 0
  TimeMs next_ms = 0;  // next scheduled time
  bool suspend = false;
  bool immediate = false;  // Take the first backup as soon as the schedule is created.
  bool has_store = false;  // The schedule has its own spec.store.
  Concurrency concurrency = Concurrency::kForbid;
  TimeMs deadline_ms = 0;   // 0 means no starting deadline.
  int64_t drill_every = 0;  // Every nth backup gets a restore test; 0 disables drills.
  std::optional<backup::Retention> retention;
  std::string missing;  // a Secret or PersistentVolumeClaim of the store that does not exist
  // The fingerprints of the keys in the store's Secret. It is not set if the store has no key, or the Secret cannot be read.
  std::optional<std::vector<std::string>> key_ids;
  ScheduleStatus status;
};

struct BackupsObserved {  // input of plan_backups()
  TimeMs now_ms = 0;
  std::string cluster_uid;  // empty if the cluster does not exist
  std::string store;        // spec.backup.store
  bool reachable = false;   // At least one member can serve a snapshot.
  bool available = false;   // The cluster also has a quorum, so the snapshot is not stale.
  bool scaled_to_zero = false;
  bool restoring = false;
  bool awaits_data = false;  // The cluster has no complete copy of its source yet, or waits for its role.
  std::string seeded_line;   // Journal::ancestry, if the cluster's data comes from its source
  bool in_drill = false;     // The cluster is the copy of a drill.
  std::string store_error;   // why the cluster's store could not be read when the cluster was created
  std::vector<Schedule> schedules;
  std::vector<Backup> backups;  // oldest first
  std::vector<Job> jobs;
};

struct WriteBackup {  // Updates a FairleadBackup's status.
  static constexpr std::string_view kName = "WriteBackup";
  std::string name;
  BackupStatus status;
};
struct CreateBackupJob {
  static constexpr std::string_view kName = "CreateBackupJob";
  std::string name;  // FairleadBackup name
  Task task = Task::kSave;
};
struct DeleteBackup : ObjectRef {  // Deletes the object unless it has changed.
  static constexpr std::string_view kName = "DeleteBackup";
};
struct WriteSchedule {  // Updates a FairleadBackupSchedule's status.
  static constexpr std::string_view kName = "WriteSchedule";
  std::string name;
  ScheduleStatus status;
};
struct CreateScheduledBackup {
  static constexpr std::string_view kName = "CreateScheduledBackup";
  std::string name, schedule;
  TimeMs due_ms = 0;
  bool drill = false;
};
using BackupChange =
    std::variant<WriteBackup, CreateBackupJob, DeleteJob, DeleteBackup, WriteSchedule, CreateScheduledBackup>;

std::vector<BackupChange> plan_backups(const BackupsObserved& observed);

// Appends the changes for one schedule: due backups, expired backups and its status.
void plan_schedule(const BackupsObserved& o, const Schedule& schedule, std::vector<BackupChange>* changes);
// Returns when the schedule's last backup is tried again because it has failed, or 0.
TimeMs retry_time(const BackupsObserved& o, const Schedule& schedule);
// Returns the state to report if the cluster is unavailable or missing.
TaskState cluster_unavailable_state(const BackupsObserved& o, Progress progress);
TaskState missing_store_state();  // the state to report if no backup store is configured

}  // namespace fairlead::plan
