// Replaces failed members one at a time. This step removes the member, and scale() adds a new one (rule RepairCautiously).
#include <algorithm>
#include <set>

#include "operator/plan/round.h"

namespace fairlead::plan {

namespace {

// Orders unhealthy members first and the leader last, so that leadership moves only once.
std::vector<JournalMember> by_urgency(const Round& r) {
  std::vector<JournalMember> members = r.journal.members;
  const std::string leader = leader_name(r.o);
  std::stable_sort(members.begin(), members.end(), [&](const JournalMember& a, const JournalMember& b) {
    const auto rank = [&](const JournalMember& m) { return !serves(r.o, m) ? 0 : m.name != leader ? 1 : 2; };
    return rank(a) < rank(b);
  });
  return members;
}

}  // namespace

std::string next_to_replace(const Round& r) {
  if (static_cast<int>(r.journal.members.size()) <= r.journal.target.replicas) return "";
  for (const JournalMember& m : by_urgency(r)) {
    const Failure failure = failure_of(r.o, m);
    if (!failure.reason.empty()) return m.id && serves(r.o, m) && failure.keeps_data ? m.name : "";
  }
  return "";
}

void repair(Round& r) {
  for (const JournalMember& m : by_urgency(r)) {
    const Failure failure = failure_of(r.o, m);
    if (failure.reason.empty() || !removable(r.o, m)) continue;  // reconcile_members() reports the failure.
    const int size = static_cast<int>(r.journal.members.size());
    if (awaits_successor(r.o, m, failure) && size < wanted_members(r.o)) continue;  // scale() adds its successor
    std::set<int> rules = {3, 5, 24};
    rules.insert(failure.rules.begin(), failure.rules.end());
    return begin_operation(r, OperationKind::kRemoveMember, m.name, failure.reason,
                           "replacing " + m.name + ": " + failure.text, {rules.begin(), rules.end()});
  }
}

}  // namespace fairlead::plan
