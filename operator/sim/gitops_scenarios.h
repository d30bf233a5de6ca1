// Scenarios for recreated clusters, failing rollouts and member placement, which tests repeat with a fault at each API
// call of the operator. They cover safety rules 37 to 46 in operator/plan/README.md.
#pragma once

#include <vector>

#include "operator/sim/crash_scenarios.h"

namespace fairlead::apisim {

std::vector<Scenario> gitops_scenarios();

}  // namespace fairlead::apisim
