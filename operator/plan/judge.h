// Checks the planner's decisions against the safety rules in README.md, for tests. It has its own lookups, so that it
// does not repeat bugs in the planner's helpers.
#pragma once

#include <string>
#include <vector>

#include "operator/plan/decision.h"
#include "operator/plan/observed.h"

namespace fairlead::plan {

// Actions that need Jobs, stores, PersistentVolumes or an earlier cluster, which only operator/sim models.
template <typename C>
concept CheckedInSim = std::is_same_v<C, CreateRestore> || std::is_same_v<C, DeleteRestore> ||
    std::is_same_v<C, CreateRestoreJob> || std::is_same_v<C, DeleteJob> || std::is_same_v<C, CreateBackup> ||
    std::is_same_v<C, ProtectVolume> || std::is_same_v<C, Adopt> || std::is_same_v<C, CreateAgent> ||
    std::is_same_v<C, DeleteAgent> || std::is_same_v<C, CreateRoleJob> || std::is_same_v<C, CreateListJob> ||
    std::is_same_v<C, DemoteCluster>;

// Returns one message for each violation, starting with the rule's number.
std::vector<std::string> judge(const Observed& o, const Decision& d);

}  // namespace fairlead::plan
