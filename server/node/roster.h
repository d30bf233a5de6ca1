// The members with the changes that are in the own log and not yet applied. Keeps a connection to each of them.
#pragma once

#include <map>

#include "server/node/replica.h"

namespace fairlead::node {

class Roster {
 public:
  explicit Roster(Replica& replica) : replica_(replica) {}

  // Also those whose addition is not yet known to be committed: what a new member must find.
  state::MemberMap members_to_come() const;
  const std::map<Index, state::MemberChange>& pending() const { return pending_; }

  void on_appended(const raft::Entry& entry);
  void on_truncated(Index from) { drop(from, Index()); }
  void on_change_applied();
  void on_state_replaced();
  void connect();

 private:
  void drop(Index from, Index upto);

  Replica& replica_;
  std::map<Index, state::MemberChange> pending_;
};

}  // namespace fairlead::node
