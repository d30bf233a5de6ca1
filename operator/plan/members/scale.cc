// Adds or removes members one at a time until the cluster has the desired size.
#include <tuple>

#include "base/planted.h"
#include "base/units.h"
#include "operator/plan/round.h"

namespace fairlead::plan {
namespace {

void grow(Round& r, int size) {
  // The larger cluster must have a quorum. The new member counts, because it is promoted only when healthy.
  const int needed = quorum(size + 1) - 1;
  if (const int serving = serving_voters(r.o); serving < needed) {
    return r.block(
        "", "WaitingForMembers",
        "adding a member requires " + format_count(needed, "healthy voter") + "; found " + std::to_string(serving),
        {rule::kQuorumBeforeRemoval}, false);
  }
  const std::vector<std::string> names = unused_member_names(r, 1);
  if (names.empty()) return;  // The next round has new random names.
  const std::string& name = names[0];
  if (PLANTED(kOperatorNoRecord))
    return r.act(AddLearner{name, leader_name(r.o)}, "ScaledUp", "adding a member", {rule::kIntentBeforeEffect});
  begin_operation(
      r, OperationKind::kAddMember, name, "ScaledUp",
      "adding " + name + " to scale from " + std::to_string(size) + " to " + format_count(size + 1, "member"),
      {rule::kOneChangeAtATime, rule::kLearnerFirst, rule::kNamesNeverReused});
}

// Prefers unhealthy members, then external ones, then those that share a node or zone, then the newest. In a tie, the
// leader is removed last.
const JournalMember* choose_member_to_remove(const Round& r) {
  const std::string leader = leader_name(r.o);
  const JournalMember* choice = nullptr;
  const auto rank = [&](const JournalMember& m) {
    return std::tuple(!serves(r.o, m), m.outside && m.name != leader, crowding(r.o, m), m.name != leader);
  };
  for (const JournalMember& m : r.journal.members) {
    if (removable(r.o, m) && (choice == nullptr || rank(m) >= rank(*choice))) choice = &m;
  }
  return choice;
}

}  // namespace

void scale(Round& r) {
  const int size = static_cast<int>(r.journal.members.size()), wanted = wanted_members(r.o);
  if (size < wanted) return grow(r, size);
  if (size <= wanted) return;
  const JournalMember* leaver = choose_member_to_remove(r);
  if (leaver == nullptr) {
    return r.block("", "QuorumAtRisk", "scaling down waits until the members that stay have a healthy quorum",
                   {rule::kQuorumBeforeRemoval}, false);
  }
  begin_operation(
      r, OperationKind::kRemoveMember, leaver->name, "ScaledDown",
      "removing " + leaver->name + " to scale from " + std::to_string(size) + " to " + format_count(size - 1, "member"),
      {rule::kOneChangeAtATime, rule::kQuorumBeforeRemoval});
}

}  // namespace fairlead::plan
