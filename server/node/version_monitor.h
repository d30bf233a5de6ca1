// On the leader, sets etcd's cluster version and raises the feature level, which defines the log, file and message
// formats that all members can read (state/feature_level.h).
#pragma once

#include <algorithm>
#include <map>
#include <vector>

#include "server/node/checkpointer.h"
#include "server/node/proposals.h"
#include "server/node/replica.h"
#include "server/node/roster.h"

namespace fairlead::node {

constexpr io::Nanos kVersionInterval = 4 * io::kSecond;  // the same as in etcd
constexpr size_t kVersionsSeenMax = 8;

class VersionMonitor {
 public:
  VersionMonitor(Replica& replica, Proposals& proposals, const Roster& roster, Checkpointer& checkpointer)
      : replica_(replica), proposals_(proposals), roster_(roster), checkpointer_(checkpointer) {}

  void change_version(const state::VersionChange& change, Done done, CallActive active = {});
  const std::vector<state::ApiLevel>& versions_seen() const { return versions_seen_; }  // since startup, ascending

  // Returns the highest feature level that a peer supports, or 0 if it has never connected.
  uint32_t level_of(MemberId peer) const;
  void on_hello(MemberId peer, uint32_t level) { peer_levels_[peer] = level; }  // called on a peer handshake
  // Returns the feature level that peers must support, including an increase that is logged but not yet applied.
  uint32_t required_level() const { return std::max(replica_.state().feature_level(), appended_level_); }
  uint32_t proposed_level() const { return level_proposed_; }  // 0 unless this member's proposal is in progress

  // decide_version() and raise_feature_level() run once per event loop iteration and propose any change that is due.
  void decide_version();
  void raise_feature_level();
  void on_appended(const raft::Entry& entry);
  void on_version_changed(const state::VersionChanged& change);
  void on_feature_level_raised();
  void on_state_loaded() { record_version(); }

 private:
  void record_version();  // adds the cluster version to versions_seen_

  Replica& replica_;
  Proposals& proposals_;
  const Roster& roster_;        // the member list
  Checkpointer& checkpointer_;  // writes the applied state to disk
  std::vector<state::ApiLevel> versions_seen_;
  bool version_proposed_ = false;
  io::Nanos version_check_at_ = 0;
  io::Nanos downgrade_check_at_ = 0;
  std::map<MemberId, uint32_t> peer_levels_;
  uint32_t appended_level_ = 0;  // the highest feature level in the local Raft log, applied or not
  uint32_t level_proposed_ = 0;
};

}  // namespace fairlead::node
