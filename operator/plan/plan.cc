#include "operator/plan/plan.h"

#include <algorithm>

#include "base/planted.h"
#include "operator/plan/round.h"

namespace fairlead::plan {
namespace {

// As many members as wanted, and none whose data is at risk.
bool only_misfits_wait(const Round& r) {
  const std::vector<JournalMember>& members = r.journal.members;
  return static_cast<int>(members.size()) == r.journal.target.replicas &&
         std::all_of(members.begin(), members.end(),
                     [&](const JournalMember& m) { return failure_of(r.o, m).reason == misfit_of(r.o, m).reason; });
}

// One change of the members after the other, and only in a cluster whose list of members is the journal's.
void change_members(Round& r) {
  if (!r.journal.cluster_id || hibernated(r.journal) || cluster_ids_differ(r.o)) return;
  if (members_unexpected(r)) return;
  // Repairs and new members can take long, and the cluster would be open meanwhile.
  const bool at_most_adding = !r.journal.operation || r.journal.operation->kind == OperationKind::kAddMember;
  if (at_most_adding && auth_is_due(r)) reconcile_auth(r);
  if (!r.acted()) move_leader(r);
  if (r.acted()) return;
  if (r.journal.operation && !PLANTED(kOperatorTwoChanges)) return continue_operation(r);
  repair(r);
  // A successor may have to wait for a node or a volume. A changed image does not wait for that.
  const bool roll_first = only_misfits_wait(r);
  if (!r.acted() && roll_first) roll(r);
  if (!r.acted()) scale(r);
  if (!r.acted() && !roll_first) roll(r);
  if (!r.acted()) reconcile_auth(r);
  if (!r.acted() && !r.journal.restore) change_transport(r);  // a restored volume has its peer URL already
  if (!r.acted()) spread(r);
}

// What keeps running members safe and running comes before what changes their number.
constexpr void (*kSteps[])(Round&) = {adopt_orphans,
                                      confirm_adoption,
                                      recover_quorum,
                                      reseed,
                                      update_target,
                                      repair_pair_after_total_loss,
                                      check_source,
                                      restore,
                                      record_started,
                                      record_updated_members,
                                      mark_pods,
                                      apply_peer_service,
                                      prepare_registry,
                                      reconcile_members,
                                      reconcile_certificates,
                                      record_cluster,
                                      apply_budget,
                                      apply_client_service,
                                      change_role,
                                      reconcile_agents,
                                      reconcile_volume_labels,
                                      resize_volumes,
                                      reconcile_storage_class,
                                      reconcile_placement,
                                      clean_up_former_members,
                                      check_store,
                                      change_members,
                                      record_revision,
                                      record_ancestry,
                                      record_env_secrets,
                                      delete_old_requests};

}  // namespace

Decision plan(const Observed& observed) {
  Round r(observed);
  if (r.cluster.terminating) {
    finalize_cluster(r);
  } else if (!r.cluster.has_finalizer) {
    r.act(AddFinalizer{ref(r.cluster)}, "Finalizer",
          "adding the finalizer, which delays deletion until the members are cleaned up", {9});
  } else if (r.cluster.paused) {
    r.block("", "Paused", "reconciliation is paused by spec.paused", {18}, false);
    if (r.journal.secrets) reconcile_certificates(r);  // they would expire
    if (!r.acted()) change_role(r);                    // This only stops the Jobs of finished operations.
    set_restore_status(r, {Progress::kWaiting, "Paused", "the cluster is paused by spec.paused"});
  } else if (!r.journal.recorded) {
    begin_journal(r);
  } else if (r.journal.members.empty()) {
    await_first_restore(r);
  } else {
    for (const auto step : kSteps) {
      step(r);
      if (r.acted()) break;
    }
  }
  if (!r.acted() && r.cluster.has_finalizer && !r.cluster.terminating) list_backups(r);
  if (const Condition space = space_condition(observed); space.reason == "NoSpace")
    r.block("", space.reason, space.message, {25}, true);
  return r.finish();
}

}  // namespace fairlead::plan
