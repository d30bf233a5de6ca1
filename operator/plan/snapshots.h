// Types for snapshots, restores and their Jobs, shared by the operator's decision logic for clusters and for backups.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace fairlead::plan {

using TimeMs = int64_t;

enum class Progress { kWaiting, kDone, kFailed };

// The state of a Job, operation, backup or restore, as shown by its conditions Complete and Failed.
struct TaskState {
  Progress progress = Progress::kWaiting;
  std::string reason;  // CamelCase
  std::string message;

  bool operator==(const TaskState&) const = default;
};

// Snapshot metadata from fairleadctl. A field is empty or 0 if it is unknown, as when another tool took the snapshot.
struct Snapshot {
  std::string location;  // URL in the backup store
  TimeMs time_ms = 0;
  std::string cluster_uid;
  int64_t revision = 0;
  int64_t size_bytes = 0;    // size of the snapshot itself
  int64_t stored_bytes = 0;  // space that it occupies in the store
  std::string sha256;
  bool restored = false;  // The snapshot has been restored. Only then are the following fields set.
  int64_t keys = 0;       // number of restored keys
  int64_t hash = 0;       // HashKV of the restored data
  int64_t skipped = 0;    // number of newer backups skipped as damaged
  uint64_t timeline = 0;
  std::string key_id = {};  // the fingerprint of the encryption key, if the snapshot has one

  bool operator==(const Snapshot&) const = default;
};

// kDrill is a restore test, which restores into a temporary directory. kReplicate, kFence and kArchive run in long-lived pods (agents.cc).
enum class Task { kSave, kDrill, kDelete, kRestore, kChangeRole, kReplicate, kFence, kArchive, kList };
inline constexpr std::array kTaskNames = {"save",      "drill", "delete",  "restore", "change-role",
                                          "replicate", "fence", "archive", "list"};
inline const char* task_name(Task task) { return kTaskNames.at(static_cast<size_t>(task)); }

struct Job {  // a Kubernetes Job that runs a Task on a snapshot
  std::string name;
  std::string uid;
  std::string resource_version;
  std::string owner_uid;
  Task task = Task::kSave;
  TaskState state;  // While waiting, the message describes any problem with the pod.
  TimeMs finished_ms = 0;
  Snapshot snapshot;          // set when the Job has succeeded
  int64_t data_bytes = 0;     // size of the restored data, as counted for the quota
  bool auth_enabled = false;  // The restored data has authentication enabled.
  bool has_v2 = false;        // The snapshot has v2 API writes, which do not raise the revision.
  bool has_users = false;     // It has more users than root, which do not raise it either.
  bool no_data = false;       // The Job searched the backup store and found no backup with data.
  // These are the result of Task::kList.
  bool listed = false;
  std::vector<Snapshot> histories = {};  // the latest point of each cluster that has data in the store, newest first
  std::vector<std::string> restore_ids = {};
  Snapshot missing = {};  // Candidate::kMissing of the cluster that has saved the newest backup
};

// A FairleadRestore.
struct RestoreRequest {
  std::string name;
  std::string uid;
  std::string resource_version;
  TimeMs finished_ms = 0;  // 0 until finished
  TaskState state;
  bool automatic = false;  // created by the operator, for spec.bootstrap or after total data loss
  bool dry_run = false;
  bool safety_backup = true;         // Back up the current data before replacing it.
  bool allow_other_cluster = false;  // Accept a snapshot from a different cluster.
  int64_t revision_bump = 0;         // amount added to the revision, as with etcdutl's --bump-revision
  bool newest = false;               // No path is specified, so the newest backup is used.
  TaskState source;                  // kDone once the snapshot's location is resolved
  std::string source_uid;  // If the source is a volume, the UID of the cluster that owned that volume; otherwise empty.
  bool has_store = false;  // A store is available for the backup taken before the restore.
  std::string id;          // spec.id; a restore is skipped if one with this ID has completed.
};

}  // namespace fairlead::plan
