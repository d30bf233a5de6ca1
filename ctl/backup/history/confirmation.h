// Decides which member a snapshot is saved from, and whether that snapshot is confirmed.
//
// Every backup has data. Only a confirmed one also proves that this was the primary's current data at its time.
#pragma once

#include <algorithm>
#include <cstdint>
#include <span>
#include <tuple>

#include "base/planted.h"

namespace fairlead::history {

struct MemberState {
  bool has_quorum = false;  // A quorum has confirmed its revision.
  bool is_primary = false;  // Its cluster is neither a standby nor demoted, and serves clients.
  int64_t revision = 0;
};

inline bool is_confirmed(const MemberState& member) {
  return member.is_primary && (member.has_quorum || PLANTED(kCutOffMemberConfirms));
}

// Returns the first member that can confirm. If there is none, a backup matters all the more: it then returns the first
// member with a quorum, or else the one with the most data. `members` must not be empty.
inline size_t best_member(std::span<const MemberState> members) {
  if (PLANTED(kFirstMemberSaved)) return 0;
  const auto rank = [](const MemberState& member) {
    return std::tuple(is_confirmed(member), member.has_quorum, member.has_quorum ? 0 : member.revision);
  };
  return std::ranges::max_element(members, {}, rank) - members.begin();
}

}  // namespace fairlead::history
