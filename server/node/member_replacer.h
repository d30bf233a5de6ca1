// Runs on the leader and proposes the membership changes that replace one member with another (state/replacement.h).
#pragma once

#include <string_view>

#include "server/node/membership_changes.h"
#include "server/node/replica.h"

namespace fairlead::node {

class MemberReplacer {
 public:
  MemberReplacer(Replica& replica, MembershipChanges& changes) : replica_(replica), changes_(changes) {}

  void tick();

 private:
  bool in_sync(MemberId id) const;
  void transfer_leader();
  void submit(state::MemberChange change);
  void log_wait(std::string_view reason);

  Replica& replica_;
  MembershipChanges& changes_;
  bool submitted_ = false;  // a membership change is in flight
  // Raft thesis, 4.2.1: catch-up is measured in rounds of one election timeout. A member is in sync if it reaches
  // round_index_, the commit index at the start of the round.
  Index round_index_;
  io::Nanos round_ends_ = 0;
  io::Nanos next_transfer_ = 0;  // earliest time of the next leadership transfer
  io::Nanos next_log_ = 0;       // earliest time at which log_wait() logs again
};

}  // namespace fairlead::node
