// A changed spec.scheduling may make a member unschedulable, usually because its volume is tied to a zone. The member
// then returns to its previous settings until a new member has replaced it, so the cluster never shrinks.
#include "operator/plan/round.h"

namespace fairlead::plan {
namespace {

// Drops the previous scheduling settings of members that were scheduled with the current ones.
bool record_placed(Round& r) {
  Journal next = r.journal;
  bool placed = false;
  for (JournalMember& m : next.members) {
    const Pod* pod = own_pod(r.o, m);
    if (!m.placed_by || m.left_behind || pod == nullptr || !pod->ready || pod->terminating || is_outdated(r.o, m)) {
      continue;
    }
    m.placed_by.reset();
    placed = true;
  }
  if (placed)
    r.write(std::move(next), "PodsPlaced", "pods run on nodes that spec.scheduling allows",
            {rule::kIntentBeforeEffect});
  return placed;
}

}  // namespace

void reconcile_placement(Round& r) {
  if (record_placed(r)) return;
  for (size_t i = 0; i < r.journal.members.size(); ++i) {
    const JournalMember& m = r.journal.members[i];
    const Pod* pod = own_pod(r.o, m);
    if (!m.placed_by || pod == nullptr || !finds_no_node(*pod) || is_outdated(r.o, m)) continue;
    const TimeMs due = pod->created_ms + kPlacementMs;
    if (r.o.now_ms < due) {
      r.wake_at(due);
      continue;
    }
    if (m.left_behind && removable(r.o, m)) continue;  // failure_of() reports it as failed.
    Journal next = r.journal;
    next.members[i].left_behind = !m.left_behind;
    if (m.left_behind) {
      return r.write(std::move(next), "LeftBehind",
                     m.name + " fits no node under either the old or the new spec.scheduling; retrying the new one",
                     {rule::kRestartIsNoDeparture, rule::kChangeOnPurpose, rule::kRepairCautiously});
    }
    return r.write(std::move(next), "LeftBehind",
                   "the current spec.scheduling leaves no node for " + m.name +
                       "; using the previous settings until the member is replaced",
                   {rule::kRestartIsNoDeparture, rule::kChangeOnPurpose, rule::kRepairCautiously});
  }
}

// Records the members' previous settings when spec.scheduling changes.
void remember_placement(Journal& journal, const std::string& scheduling) {
  if (scheduling == journal.target.scheduling) return;
  for (JournalMember& m : journal.members) {
    m.left_behind = false;
    if (m.bound() && !m.placed_by) m.placed_by = journal.target.scheduling;
    if (m.placed_by == scheduling) m.placed_by.reset();
  }
  journal.target.scheduling = scheduling;
}

}  // namespace fairlead::plan
