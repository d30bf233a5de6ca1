// Classifies a cluster and its source for pair_table.h.
#include "operator/plan/pairs/pair.h"

#include <algorithm>

#include "base/planted.h"

namespace fairlead::plan {

namespace {

Own classify_without_members(const Observed& o) {
  const Truth history = had_earlier_data(o);
  if (history == Truth::kFalse) return Own::kNew;
  if (history == Truth::kUnknown) return store_error(o).empty() ? Own::kUnchecked : Own::kRecreated;
  return o.cluster.restores_earlier_data || o.cluster.begins_with_restore ? Own::kRestorable : Own::kRecreated;
}

Own classify_behind_gate(const Observed& o) {
  const ReplicationState& own = o.replication;
  if (own.role != Role::kPrimary) return Own::kStandby;
  if (o.cluster.journal.gate == Gate::kUntilStandby) return own.timelines.size() > 1 ? Own::kStandby : Own::kAwaitsCopy;
  if (own.is_test_data()) return Own::kTestData;
  return has_data(own) ? Own::kPrimary : Own::kEmpty;
}

Source classify_source(const Observed& o) {
  const ReplicationState& state = o.source.state;
  if (o.cluster.source == SourceKind::kArchive) return Source::kArchive;
  if (!o.source.answered) return Source::kUnreachable;
  if (state.is_test_data() && !PLANTED(kOperatorFollowsDrill)) return Source::kTestData;
  if (state.role != Role::kPrimary) return o.source.is_etcd || state.lacks_copy ? Source::kNoCopy : Source::kCopy;
  if (!has_data(state)) return state.gated ? Source::kEmptyGated : Source::kEmpty;
  return has_source_cluster(o) ? Source::kPrimary : Source::kNoCopy;
}

Position classify_position(const Observed& o) {
  const ReplicationState& own = o.replication;
  if (replaced_by(o) != nullptr && !own.timelines.empty()) return Position::kReplaced;
  return has_lost_writes_of(own.position(), o.source.state.position()) ? Position::kBehind : Position::kCurrent;
}

Wish classify_wish(const Cluster& cluster, Own own) {
  if (is_confirmed(cluster) || (PLANTED(kOperatorServesUnchecked) && own == Own::kPrimary)) return Wish::kConfirmed;
  const bool restores_first = cluster.begins_with_restore && cluster.journal.members.empty();
  return cluster.starts_as_standby && !restores_first ? Wish::kStandby : Wish::kPrimary;
}

PairAction decide_for(const Observed& o, Own own) {
  return decide_pair({own, classify_source(o), classify_position(o), classify_wish(o.cluster, own)});
}

}  // namespace

bool has_source_cluster(const Observed& o) { return o.cluster.source == SourceKind::kCluster && !source_is_self(o); }

bool source_is_self(const Observed& o) {
  return o.source.answered && o.replication.instance != 0 && o.source.state.instance == o.replication.instance;
}

bool has_data(const ReplicationState& state) { return state.has_keys() || !state.timelines.empty(); }
bool source_is_primary(const Observed& o) { return classify_source(o) == Source::kPrimary; }
bool source_has_copy(const Observed& o) { return classify_source(o) == Source::kCopy; }

const Branch* replaced_by(const Observed& o) {
  return o.source.answered ? o.source.state.ancestry.replacement_of(o.replication.ancestry.timeline()) : nullptr;
}

Relation relate(const Snapshot& stored, const ReplicationState& state) {
  return state.records_ancestry ? fairlead::relate({{{.id = stored.timeline}}, stored.revision}, state.position())
                                : Relation::kUnknown;
}

bool lacks_writes_of(const ReplicationState& state, const Snapshot& stored) {
  return !state.timelines.empty() && !state.seeding && has_other_writes(relate(stored, state));
}

bool has_diverged(const Observed& o) {
  const ReplicationState &own = o.replication, &source = o.source.state;
  if (own.role == Role::kPrimary || own.role == Role::kUnknown || !source_is_primary(o) || o.source.is_etcd)
    return false;
  if (std::ranges::count(source.timelines, own.timeline()) == 0) return true;
  const Branch* next = replaced_by(o);
  return next != nullptr &&
         (next->branch_revision < own.revision || (own.role == Role::kDemoted && next->origin != Origin::kSwitchover));
}

PairAction action_at_start(const Observed& o) {
  return decide_for(o, o.cluster.journal.members.empty() ? classify_without_members(o) : classify_behind_gate(o));
}

std::optional<Block> objection_to_restore(const Observed& o) {
  if (!has_source_cluster(o) || PLANTED(kOperatorIgnoresSource)) return std::nullopt;
  const Journal& journal = o.cluster.journal;
  const bool lacks_data = all_data_lost(o) || journal.gate == Gate::kUntilStandby;
  const PairAction action =
      journal.members.empty() ? action_at_start(o) : decide_for(o, lacks_data ? Own::kLost : Own::kServing);
  return wait_for(o, action == PairAction::kFollow ? PairAction::kAskSourceIsPrimary : action);
}

}  // namespace fairlead::plan
