// Operator simulation scenarios for recreated clusters, failing rollouts and pod scheduling. Tests rerun each with a
// fault injected at every API call in turn. operator/plan/README.md lists the invariants they check (rules 37 to 46).
#pragma once

#include <vector>

#include "operator/sim/crash_scenarios.h"

namespace fairlead::apisim {

std::vector<Scenario> gitops_scenarios();

}  // namespace fairlead::apisim
