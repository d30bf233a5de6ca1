// Tracks leadership. It logs leader changes, implements MoveLeader, and logs the cause of a prolonged loss of leader.
// It also runs the timer of a failover (raft/failover.h).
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

  // Implements etcd's MoveLeader. It completes when the target has become leader.
  void move_leader(MemberId to, Done done);
  // Transfers leadership before shutdown. Returns false if this member is not the leader or has no successor.
  bool hand_over();

  const raft::SoftState& soft_state() const { return soft_; }  // from Raft's last Ready
  void on_soft_state(const raft::SoftState& state);
  void finish_moves(MemberId leader);  // completes pending MoveLeader calls; `leader` is 0 if the transfer was aborted
  void log_no_leader(io::Nanos now);   // called on every tick

 private:
  void schedule_failover_step();
  std::string unreachable_voters(const state::MemberMap& members, size_t& connected) const;

  Replica& replica_;
  const Roster& roster_;  // the member list
  raft::SoftState soft_;
  Term counted_term_;  // of the last leader that was counted as a change
  bool step_scheduled_ = false;
  std::vector<std::pair<MemberId, Done>> moves_;  // pending MoveLeader calls and their targets
  io::Nanos leaderless_since_ = 0;                // 0 while there is a leader
  io::Nanos logged_at_ = 0;                       // when log_no_leader() last logged
};

}  // namespace fairlead::node
