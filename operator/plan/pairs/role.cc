// Acts on the decisions of pair_table.h: starts a cluster as a standby, opens its gate, or demotes it.
#include <algorithm>

#include "base/planted.h"
#include "operator/plan/pairs/pair.h"
#include "operator/plan/round.h"

namespace fairlead::plan {

namespace {

constexpr TimeMs kSourceCheckMs = 1000;

void set_gate(Round& r, Gate gate, const char* reason, const std::string& text) {
  Journal next = r.journal;
  next.gate = gate;
  if (r.o.replication.role == Role::kPrimary && r.o.replication.timelines.size() <= 1)
    next.seeded = gate == Gate::kUntilStandby;
  ++next.source_checks;
  r.write(std::move(next), reason, text, {rule::kAskSourceFirst, rule::kStandbyRejectsWrites});
}

void demote(Round& r, const Branch& successor) {
  const std::string via = any_voter(r);
  if (via.empty()) return;
  const uint64_t instance = r.o.source.state.instance;  // A restored cluster has none.
  r.act(
      DemoteCluster{r.cluster.name, via, r.o.replication.epoch, successor.id, instance != 0 ? instance : successor.id},
      "Demoted", "demoting this cluster, because its source has replaced it; its data is kept",
      {rule::kAskSourceFirst});
}

void open_gate_as_primary(Round& r) {
  if (r.journal.gate == Gate::kUntilStandby) {
    // An empty cluster must not serve while a restore is about to replace it.
    if (std::ranges::count(r.o.restores, 0, &RestoreRequest::finished_ms) == 0)
      set_gate(r, Gate::kOpen, "PrimaryConfirmed", "there is nothing to follow, so this cluster is the primary");
  } else if (is_confirmed(r.cluster)) {
    set_gate(r, Gate::kOpen, "PrimaryConfirmed", "the user has confirmed that this cluster is the primary");
  } else {
    set_gate(r, Gate::kOpen, "SourceChecked", "the source is not a primary, so this cluster serves as the primary");
  }
}

void act_behind_gate(Round& r, PairAction action) {
  const bool awaits_copy = r.journal.gate == Gate::kUntilStandby;
  switch (action) {
    case PairAction::kServe:
      return open_gate_as_primary(r);
    case PairAction::kFollow:
    case PairAction::kAwaitPrimary:
      if (!awaits_copy)
        set_gate(r, Gate::kUntilStandby, "Following", "the cluster has no data, so it becomes a standby");
      return;
    case PairAction::kKeepRole:
      return awaits_copy
                 ? set_gate(r, Gate::kOpen, "Following", "the cluster has become a standby")
                 : set_gate(r, Gate::kOpen, "RoleKept", "the cluster keeps the role that is stored with its data");
    case PairAction::kDemote:
      return demote(r, *replaced_by(r.o));
    default:
      if (const std::optional<Block> wait = wait_for(r.o, action)) wait_for_pair(r, *wait);
  }
}

}  // namespace

void wait_for_pair(Round& r, const Block& b) {
  r.block(b.member, b.reason, b.text, b.rules, b.stalled);
  r.wake_at(r.o.now_ms + kSourceCheckMs);
}

void close_gate_for_own_data(const Observed& o, Journal& next) {
  const bool is_new = o.cluster.journal.members.empty() && !o.source.answered;
  next.gate = has_source_cluster(o) && !is_new && !is_confirmed(o.cluster) ? Gate::kUntilChecked : Gate::kOpen;
  next.seeded = false;
  if (o.cluster.source != SourceKind::kNone) ++next.source_checks;
}

bool may_start_with_own_data(Round& r) {
  if (!has_source_cluster(r.o) || PLANTED(kOperatorIgnoresSource)) return true;
  const PairAction action = action_at_start(r.o);
  if (action == PairAction::kServe) return true;
  if (const std::optional<Block> wait = wait_for(r.o, action)) {
    wait_for_pair(r, *wait);
    set_restore_status(r, {Progress::kWaiting, wait->reason, wait->text});
    return false;
  }
  Journal next = r.journal;
  begin_following(next);
  begin_members(r, std::move(next), "the cluster starts as a standby of its source");
  return false;
}

void begin_following(Journal& journal) {
  journal.gate = PLANTED(kOperatorStandbyUngated) ? Gate::kOpen : Gate::kUntilStandby;
  journal.seeded = true;
  ++journal.source_checks;
}

void check_source(Round& r) {
  if (has_two_primaries(r.o) && source_is_primary(r.o) && !PLANTED(kOperatorTwoPrimariesUnreported))
    r.block("", "TwoPrimaries", pair_condition(r.o)->message, {rule::kReportMissingProtection}, true);
  if (r.journal.gate == Gate::kOpen || !r.journal.cluster_id) return;
  if (r.cluster.source == SourceKind::kNone || (r.journal.gate == Gate::kUntilChecked && !has_source_cluster(r.o)))
    return set_gate(r, Gate::kOpen, "NoSource", "spec.replication names no other cluster that could be the primary");
  if (r.o.replication.role != Role::kUnknown) act_behind_gate(r, action_at_start(r.o));
}

}  // namespace fairlead::plan
