// Runs on the leader and executes the steps of a member replacement in progress (state/replacement.h).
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
  bool submitted_ = false;
  // Raft thesis, 4.2.1: a member is in sync if it reaches a round's index within an election timeout.
  Index round_index_;
  io::Nanos round_ends_ = 0;
  io::Nanos next_transfer_ = 0;
  io::Nanos next_log_ = 0;
};

}  // namespace fairlead::node
