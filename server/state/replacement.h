// The ReplaceMember RPC swaps a voter for a new member. This file decides when that may start and which step is next.
//
// The first step records the replacement in the ChangeLog, the replicated record of membership changes. The leader
// derives later steps from the ChangeLog and the member list, so a crash cannot lose progress. These functions do no
// I/O. See docs/decisions/0017.
#pragma once

#include <cstdint>
#include <functional>
#include <string_view>
#include <vector>

#include "server/state/member_change.h"

namespace fairlead::state {

// The leader's view of the other members.
struct LeaderView {
  MemberId self;
  std::function<bool(MemberId)> connected;
  std::function<bool(MemberId)> in_sync;
};

// Returns the new member if the requested replacement is in progress or complete, and 0 otherwise.
MemberId find_successor(const MemberMap& members, const std::vector<MemberId>& removed, const ChangeLog& log,
                        const MemberChange& change);

// Validates a change that starts a replacement. Call it in addition to check_change(), which has the general rules.
Status check_replacement(const MemberMap& members, const ChangeLog& log, const MemberChange& change,
                         const Connections& connections);

struct ReplacementStep {
  enum class Kind : uint8_t { kWait, kTransferLeader, kChange };
  Kind kind = Kind::kWait;
  std::string_view reason;  // set for kWait
  MemberChange change;      // set for kChange; rejected if the membership changes before it enters the Raft log
};
ReplacementStep next_step(const MemberMap& members, const Replacement& replacement, const LeaderView& view);

}  // namespace fairlead::state
