// Plans the FairleadBackups and FairleadBackupSchedules of one cluster. It is separate from the cluster planner,
// because backups outlive their cluster and hundreds of them must not slow down repairs.
//
// It is a pure function, like plan(). Progress is recorded in each object's status: a Job's result is written before
// the Job is deleted, and a backup is marked as expired before its snapshot is deleted. One call returns at most one
// change per object, and the changes are independent of each other.
#pragma once

#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "base/retention.h"
#include "operator/plan/decision.h"

namespace fairlead::plan {

inline constexpr int kBackupsActiveMax = 3;    // per schedule, with concurrencyPolicy Allow
inline constexpr int kBackupsExpiringMax = 3;  // concurrent deletions per schedule
inline constexpr int kFailedBackupsKept = 3;   // per schedule
inline constexpr int kBackupObjectsMax = 500;  // per schedule, outside of retention; the snapshots are kept
inline constexpr TimeMs kExpiryRetryMs = 600'000;

struct BackupStatus {
  TaskState state;
  TaskState drill;          // Result of the test restore. Its reason is empty until one has finished.
  std::string cluster_uid;  // empty until the backup starts
  std::string store;        // canonical JSON, which the planner does not parse
  std::optional<Snapshot> snapshot;
  bool expired = false;

  bool operator==(const BackupStatus&) const = default;
};

struct Backup : ObjectRef {
  TimeMs created_ms = 0;
  std::string schedule;  // empty for a manual backup
  TimeMs due_ms = 0;     // scheduled time
  std::string store;     // If empty, the cluster's store is used.
  bool drill = false;
  BackupStatus status;
  std::string place;  // S3 endpoint or claim of status.store, which the snapshot's URL does not include
};

struct Drill {
  std::string backup;
  TimeMs time_ms = 0;
  bool succeeded = false;
  int64_t keys = 0;
  int64_t hash = 0;

  bool operator==(const Drill&) const = default;
};

struct ScheduleStatus {
  int64_t generation = 0;
  TimeMs last_due_ms = 0;
  TimeMs next_ms = 0;
  TimeMs last_success_ms = 0;
  int64_t runs = 0;
  std::optional<Drill> last_drill;
  TaskState ready, last_backup, verified;  // Conditions: kDone is True, kFailed is False, kWaiting is Unknown.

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
  bool immediate = false;
  bool has_store = false;
  Concurrency concurrency = Concurrency::kForbid;
  TimeMs deadline_ms = 0;   // 0 means no starting deadline.
  int64_t drill_every = 0;  // 0 disables restore drills.
  std::optional<backup::Retention> retention;
  ScheduleStatus status;
};

struct BackupsObserved {
  TimeMs now_ms = 0;
  std::string cluster_uid;  // empty if the cluster does not exist
  std::string store;        // spec.backup.store
  bool reachable = false;   // At least one member can serve a snapshot.
  bool available = false;   // The cluster also has a quorum, so the snapshot is not stale.
  bool scaled_to_zero = false;
  bool restoring = false;
  std::vector<Schedule> schedules;
  std::vector<Backup> backups;  // oldest first
  std::vector<Job> jobs;
};

struct WriteBackup {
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
struct WriteSchedule {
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

// schedule.cc
void plan_schedule(const BackupsObserved& o, const Schedule& schedule, std::vector<BackupChange>* changes);
TaskState why_not_running(const BackupsObserved& o, Progress progress);
TaskState no_store();

}  // namespace fairlead::plan
