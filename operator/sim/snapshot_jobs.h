// `fairleadctl snapshot save`, `restore` and `delete` in the pods of Jobs, on simulated members and stores. It reads
// the pod's command and volumes, and leaves the result where the real one does.
#pragma once

#include <map>
#include <string>

#include "operator/apiserver/server.h"
#include "operator/sim/raft_members.h"

namespace fairlead::apisim {

class SnapshotJobs {
 public:
  SnapshotJobs(Server& server, RaftMembers& members) : server_(server), members_(members) {}

  void tick();  // each pod that runs does its work and ends

  struct Stored {
    RaftMembers::Contents contents;
    std::string name;
    int64_t time_ms = 0;
    bool damaged = false;
    int64_t v2_index = 0;
  };
  std::map<std::string, Stored> stored;  // by URL

  // ---- what goes wrong ----
  bool denies_reads = false;
  bool denies_saves = false;
  bool damages_saves = false;  // after they were read back
  bool hangs = false;
  int64_t data_bytes = 4096;
  enum class Kill { kNever, kBeforeWork, kAfterWork };
  Kill kill = Kill::kNever;  // the first pod of each Job

  bool removed_last_good() const { return removed_last_good_; }

 private:
  void run(const Json& pod);
  Json save(const Json& pod);
  Json restore(const Json& pod);
  Json remove(const std::string& url);
  std::string claim_uid(const Json& pod, const std::string& volume) const;
  Json read_store(const Json& pod, RaftMembers::Contents* contents) const;

  Server& server_;
  RaftMembers& members_;
  std::map<std::string, int> attempts_;  // by the Job's UID
  bool removed_last_good_ = false;
};

}  // namespace fairlead::apisim
