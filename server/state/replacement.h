// ReplaceMember: when a replacement may begin, and what its next step is (docs/decisions/0017).
//
// Its first change records it in the ChangeLog. Whoever leads derives each further step from that record and the
// members, so there is no progress that a crash could lose. Pure.
#pragma once

#include <cstdint>
#include <functional>
#include <string_view>
#include <vector>

#include "server/state/member_change.h"

namespace fairlead::state {

// What the leader knows of the other members.
struct LeaderView {
  MemberId self;
  std::function<bool(MemberId)> connected;
  std::function<bool(MemberId)> in_sync;
};

// The successor, if the replacement that `change` asks for is in progress or complete. Else 0.
MemberId find_successor(const MemberMap& members, const std::vector<MemberId>& removed, const ChangeLog& log,
                        const MemberChange& change);

// For a change with `replaces`, besides check_change().
Status check_replacement(const MemberMap& members, const ChangeLog& log, const MemberChange& change,
                         const Connections& connections);

struct ReplacementStep {
  enum class Kind : uint8_t { kWait, kTransferLeader, kChange };
  Kind kind = Kind::kWait;
  std::string_view reason;  // kWait
  MemberChange change;      // kChange; refused if the members change before it is appended
};
ReplacementStep next_step(const MemberMap& members, const Replacement& replacement, const LeaderView& view);

}  // namespace fairlead::state
