// Tracks the member list, including changes that are logged but not yet applied, and keeps a connection to each member.
#pragma once

#include <map>

#include "server/node/replica.h"

namespace fairlead::node {

class Roster {
 public:
  explicit Roster(Replica& replica) : replica_(replica) {}

  // Includes members whose addition may not be committed yet, so that a joining member finds itself in the list.
  state::MemberMap members_to_come() const;
  const std::map<Index, state::MemberChange>& pending() const { return pending_; }

  void on_appended(const raft::Entry& entry);
  void on_truncated(Index from) { drop(from, Index()); }
  void on_change_applied();
  void on_state_replaced();  // called after a snapshot is installed
  void connect();            // updates the transport's list of peers

 private:
  void drop(Index from, Index upto);  // drops pending changes with index >= from or index <= upto

  Replica& replica_;  // this member's Raft node, storage and state machine
  std::map<Index, state::MemberChange> pending_;
};

}  // namespace fairlead::node
