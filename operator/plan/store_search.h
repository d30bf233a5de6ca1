// What the journal records about data that the cluster could have used. Both structures are stored in status.intent.storeCheck.
#pragma once

#include <array>
#include <string>

#include "base/ids.h"
#include "operator/plan/snapshots.h"

namespace fairlead::plan {

// The progress of the Job that lists the backup store.
struct StoreSearch {
  bool pending = false;     // It is false for clusters that an earlier release has created.
  bool by_restore = false;  // The image cannot report a listing.
  int attempts = 0;
  // These describe the last attempt if it has failed.
  std::string error;
  int64_t generation = 0;
  TimeMs retry_ms = 0;
  std::string store_id;  // of the store that was read
  // The search is repeated when a cluster of a pair has lost all data, to compare its own backups with the source's copy.
  ClusterId lost_cluster;

  bool operator==(const StoreSearch&) const = default;
};

enum class Candidate : uint8_t {
  // These are points in the backup store.
  kEarlier,  // the newest data of an earlier cluster with this name
  kLost,     // the newest data of StoreSearch::lost_cluster
  kMissing,  // It has writes that the source lacked. Later backups name it, so that a recreated cluster still reports it.
  kAhead,    // It has writes that the adopted volumes lacked.
  // These are objects that a restore has passed over. Only their name is recorded, as the location.
  kVolume,  // the claim of an earlier cluster's last member
  kBackup,  // a FairleadBackup that is newer than the restored data
};

// The position of each candidate. That of a candidate that does not exist is empty.
class Candidates {
 public:
  Snapshot& operator[](Candidate kind) { return positions_.at(static_cast<size_t>(kind)); }
  const Snapshot& operator[](Candidate kind) const { return positions_.at(static_cast<size_t>(kind)); }
  bool has(Candidate kind) const { return !(*this)[kind].cluster_uid.empty() || !(*this)[kind].location.empty(); }

  bool operator==(const Candidates&) const = default;

 private:
  std::array<Snapshot, static_cast<size_t>(Candidate::kBackup) + 1> positions_;
};

}  // namespace fairlead::plan
