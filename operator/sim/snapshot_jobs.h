// Simulates `fairleadctl snapshot save`, `archive`, `restore`, `list` and `delete` in pods. It reads each pod's command and
// volumes, and writes the result to the termination message.
#pragma once

#include <map>
#include <string>

#include "operator/apiserver/server.h"
#include "operator/sim/raft_members.h"

namespace fairlead::apisim {

// Returns the value of a word or flag in the pod's command, if it is there.
std::optional<std::string> flag(const Json& pod, const std::string& name);
void end_pod(Server& server, const Json& pod, int exit_code, const std::string& message);

class SnapshotJobs {
 public:
  SnapshotJobs(Server& server, RaftMembers& members) : server_(server), members_(members) {}

  void tick();  // Runs every running Job pod to completion.

  struct StoredSnapshot {
    RaftMembers::Contents contents;
    std::string name;  // value of --name, which is the cluster's UID
    int64_t time_ms = 0;
    bool damaged = false;
    int64_t v2_index = 0;  // index of the v2 store
    uint64_t timeline = 0;
    std::string note = {};
  };
  std::map<std::string, StoredSnapshot> stored;  // by URL
  std::vector<StoredSnapshot> archived;          // the points of the continuous backup, oldest first

  // ---- fault injection ----
  bool denies_reads = false;   // The backup store rejects reads with AccessDenied.
  bool denies_saves = false;   // The backup store rejects saves and deletions with AccessDenied.
  bool damages_saves = false;  // Saves succeed, but the stored snapshots are corrupt.
  bool hangs = false;          // Jobs never finish.
  int64_t data_bytes = 4096;   // data size that restores report
  enum class Kill { kNever, kBeforeWork, kAfterWork };
  Kill kill = Kill::kNever;  // when to kill the first pod of each Job

  bool removed_last_good() const { return removed_last_good_; }  // True if the last valid backup was deleted.

 private:
  void run(const Json& pod);
  void archive(const Json& pod);
  Json read_archive(const Json& pod, RaftMembers::Contents* contents) const;
  Json save(const Json& pod);  // Each command returns the JSON for the termination message.
  Json restore(const Json& pod);
  Json list(const std::string& url) const;
  Json remove(const std::string& url);
  std::string claim_uid(const Json& pod, const std::string& volume) const;
  Json read_store(const Json& pod, RaftMembers::Contents* contents) const;  // Loads the snapshot to restore.

  Server& server_;  // the simulated API server
  RaftMembers& members_;
  std::map<std::string, int> attempts_;      // by the Job's UID
  std::map<std::string, Json> credentials_;  // that each archiver has started with, by its pod's UID
  bool removed_last_good_ = false;
};

}  // namespace fairlead::apisim
