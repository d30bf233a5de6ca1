// Interprets what a cluster's source reports. Two clusters that name each other in spec.replication form a pair.
#pragma once

#include <optional>
#include <string>

#include "operator/plan/pairs/pair_table.h"
#include "operator/plan/view.h"

namespace fairlead::plan {

bool has_source_cluster(const Observed& o);  // false for the archive of a cluster
// After a migration, the address of the source may lead to this cluster.
bool source_is_self(const Observed& o);

// Whether a cluster has had a write, a standby or an archiver. A new cluster is a primary too, until it is seeded.
bool has_data(const ReplicationState& state);
bool source_is_primary(const Observed& o);  // It has data, which is not test data.
bool source_has_copy(const Observed& o);    // It could be promoted.
// Returns the source's timeline that succeeded this cluster's, or null. That of a drill replaces nothing.
const Branch* replaced_by(const Observed& o);
Relation relate(const Snapshot& stored, const ReplicationState& state);
// Returns whether the backup has writes that a cluster in this state does not have.
bool lacks_writes_of(const ReplicationState& state, const Snapshot& stored);
// The cluster is a standby or demoted, and its data is not part of the source's history.
bool has_diverged(const Observed& o);

// Looks up a cluster that has no members yet, or whose members have reported their role behind a closed gate.
PairAction action_at_start(const Observed& o);
// Returns why a cluster must not be restored now, if there is such a reason.
std::optional<Block> objection_to_restore(const Observed& o);

// pair_waits.cc
// The value of the annotation fairlead.io/confirm-primary that ends the current wait for the source. Every wait has
// its own, so an annotation that stays in a manifest confirms nothing later.
std::string confirmation_code(const Cluster& cluster);
bool is_confirmed(const Cluster& cluster);
std::optional<Block> wait_for(const Observed& o, PairAction action);  // nothing if the action does not wait
Block source_unreachable(const Observed& o);
std::string reseed_advice(const Cluster& cluster);

// pair_status.cc
std::optional<Condition> pair_condition(const Observed& o);
bool has_two_primaries(const Observed& o);      // Both clusters accept writes.
bool source_accepts_writes(const Observed& o);  // Test data does not count.

}  // namespace fairlead::plan
