// Rolling updates. Pods are replaced one at a time, the leader's last, and only while all other members are healthy
// (rules 4 and 24).
#include "base/planted.h"
#include "operator/plan/round.h"

namespace fairlead::plan {
namespace {

bool is_ready(const Round& r, const JournalMember& m) {
  if (m.outside) return serves(r.o, m);
  const Pod* pod = own_pod(r.o, m);
  return pod != nullptr && pod->ready && !pod->terminating;
}

// Returns false if deleting the pod could lose the member's data.
bool would_return(const Round& r, const JournalMember& m) {
  const Failure failure = failure_of(r.o, m);
  return failure.reason.empty() || (failure.keeps_data && !failure.ends_with_pod);
}

// Unready members come first, because the update may fix them.
const JournalMember* choose(const Round& r) {
  const std::string leader = leader_name(r.o);
  const auto rank = [&](const JournalMember& m) {
    return !is_ready(r, m) ? 3 : m.updating ? 2 : m.name != leader ? 1 : 0;
  };
  const JournalMember* choice = nullptr;
  for (const JournalMember& m : r.journal.members) {
    if (is_outdated(r.o, m) && would_return(r, m) && (choice == nullptr || rank(m) > rank(*choice))) choice = &m;
  }
  return choice;
}

}  // namespace

void roll(Round& r) {
  const JournalMember* m = choose(r);
  if (m == nullptr) return;
  for (const JournalMember& other : r.journal.members) {
    if (is_ready(r, other) ? serves(r.o, other) : other.name == m->name) continue;
    if (PLANTED(kOperatorRollsTogether)) continue;
    return r.block("", "RollingUpdate",
                   "the pod of " + m->name + " will be replaced when " + other.name + " is healthy",
                   {rule::kRepairFirst, rule::kRepairCautiously}, false);
  }
  if (!begin_member_update(r, *m)) return;
  if (leader_name(r.o) == m->name) {
    if (const JournalMember* next = next_leader(r.o, m->name); next != nullptr) {
      return r.act(MoveLeader{next->name, m->name, next->id}, "LeaderMoved",
                   "transferring leadership before the pod of " + m->name + " is replaced", {rule::kRepairFirst});
    }
  }
  r.act(DeletePod{ref(*own_pod(r.o, *m))}, "RollingUpdate",
        "replacing the pod, which has an outdated image or settings",
        {rule::kRepairFirst, rule::kChangeOnPurpose, rule::kRepairCautiously});
}

}  // namespace fairlead::plan
