// Who leads: logs each change, answers MoveLeader, and says why there is no leader when that lasts.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "server/node/replica.h"
#include "server/node/roster.h"

namespace fairlead::node {

class Leadership {
 public:
  Leadership(Replica& replica, const Roster& roster) : replica_(replica), roster_(roster) {}

  // etcd's MoveLeader: answered when the other member leads.
  void move_leader(MemberId to, Done done);
  // Before a stop. False: this member does not lead, or has no successor.
  bool hand_over();

  const raft::SoftState& soft_state() const { return soft_; }  // of Raft's last Ready
  void on_soft_state(const raft::SoftState& state);
  void finish_moves(MemberId leader);
  void log_no_leader(io::Nanos now);  // at each tick

 private:
  std::string unreachable_voters(const state::MemberMap& members, size_t& connected) const;

  Replica& replica_;
  const Roster& roster_;
  raft::SoftState soft_;
  std::vector<std::pair<MemberId, Done>> moves_;
  io::Nanos leaderless_since_ = 0;  // 0: there is a leader
  io::Nanos logged_at_ = 0;
};

}  // namespace fairlead::node
