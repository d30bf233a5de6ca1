// Simulates an administrator who restores an older copy of one member's data directory. Each member counts its process
// starts on disk and its peers record the count, so a lower count reveals the copy. No acknowledged write may be lost,
// and the member must serve again.
// Three cases that docs/recovery.md lists as unsupported are not simulated: (1) no reachable peer has recorded a higher
// count; (2) there is no quorum without the restored member, as can happen after a membership change; (3) members run
// an older release.
#pragma once

#include <functional>
#include <string>

#include "server/io/sim/disk_copy.h"
#include "server/sim/cluster.h"

namespace fairlead::sim {

class OldCopies {
 public:
  OldCopies(Cluster* cluster, Counters* counters, bool enabled);

  void start();
  void calm();  // ends fault injection and restarts the member
  // Called when the copy is restored, so that invariant checks discard the member's earlier messages.
  std::function<void(size_t member)> on_restored;
  bool trace = false;

 private:
  void make_copy();
  void wait_until_start_recorded();
  void restore_copy();
  bool all_recorded_later_start() const;
  void record_step(const std::string& what) const { cluster_->record_step("operator", what, trace); }
  void after_random_delay(io::Nanos low, io::Nanos high, std::function<void()> what);

  Cluster* cluster_;
  Counters* counters_;
  io::sim::Prng prng_;
  bool enabled_;
  bool faults_stopped_ = false;
  size_t member_ = 0;
  io::sim::DiskCopy copy_;
  uint64_t counter_ = 0;  // the member's start counter when the copy was made
};

}  // namespace fairlead::sim
