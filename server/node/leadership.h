// Tracks leadership. It logs leader changes, implements MoveLeader, and logs the cause of a prolonged loss of leader.
// A leader hands over when it stops or applies entries late, to a member that does neither. It also runs the timer of a failover (raft/failover.h).
#pragma once

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "server/node/etcd_import.h"
#include "server/node/peer_calls.h"
#include "server/node/replica.h"
#include "server/node/roster.h"

namespace fairlead::node {

class Leadership {
 public:
  Leadership(Replica& replica, const EtcdImport& import, const Roster& roster, PeerCalls& peer_calls)
      : replica_(replica), import_(import), roster_(roster), peer_calls_(peer_calls) {}

  void start();
  void tick(io::Nanos apply_delay);

  // Implements etcd's MoveLeader. It completes when the target has become leader.
  void move_leader(MemberId to, Done done);
  // Transfers leadership before shutdown. Returns false if this member is not the leader or has no successor.
  bool hand_over();
  // Tells the others not to hand over to this member. `done` runs once its own handover has ended, if it needs one.
  void prepare_to_stop(std::function<void()> done);
  bool preparing_to_stop() const { return preparing_to_stop_; }

  const raft::SoftState& soft_state() const { return soft_; }  // from Raft's last Ready
  void on_soft_state(const raft::SoftState& state);
  void finish_moves(MemberId leader);  // completes pending MoveLeader calls; `leader` is 0 if the transfer was aborted
  void log_no_leader(io::Nanos now);   // called on every tick

 private:
  void announce_unfit();
  MemberId fit_successor() const;
  void hand_over_because_slow(io::Nanos apply_delay);
  void schedule_failover_step();
  std::string unreachable_voters(const state::MemberMap& members, size_t& connected) const;

  Replica& replica_;
  const EtcdImport& import_;
  const Roster& roster_;  // the member list
  PeerCalls& peer_calls_;
  std::map<MemberId, io::Nanos> unfit_until_;
  io::Nanos next_slow_transfer_ = 0;
  bool preparing_to_stop_ = false;
  raft::SoftState soft_;
  Term counted_term_;  // of the last leader that was counted as a change
  bool step_scheduled_ = false;
  std::vector<std::pair<MemberId, Done>> moves_;  // pending MoveLeader calls and their targets
  io::Nanos leaderless_since_ = 0;                // 0 while there is a leader
  io::Nanos logged_at_ = 0;                       // when log_no_leader() last logged
};

}  // namespace fairlead::node
