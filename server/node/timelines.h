// Proposes the entries that start a timeline without a change of role, and records who reads the change stream.
#pragma once

#include <string>

#include "server/node/proposals.h"
#include "server/node/replica.h"
#include "server/node/version_monitor.h"

namespace fairlead::node {

class Timelines {
 public:
  Timelines(Replica& replica, Proposals& proposals, const VersionMonitor& versions)
      : replica_(replica), proposals_(proposals), versions_(versions) {}

  // Runs once per iteration. The leader of a cluster that has no timeline proposes one. The ID is chosen here and not by
  // the restore, because two restores of one snapshot are two histories.
  void start_if_missing();
  // Runs when a member that was started with --force-new-cluster becomes the leader. The others may have later writes.
  void branch_after_quorum_recovery();
  // Records in the replicated state, at most every 20 seconds, that this standby or archiver is running.
  void note_reader(const std::string& name);
  state::Readers recent_readers() const;  // The record itself is pruned only when another reader is seen.

 private:
  Branch new_branch(Origin origin) const;

  Replica& replica_;
  Proposals& proposals_;
  const VersionMonitor& versions_;
  const int64_t started_ms_ = replica_.world.loop->wall_ms();
  bool proposed_ = false;
  bool recovered_ = false;
  io::Nanos next_reader_at_ = 0;
};

}  // namespace fairlead::node
