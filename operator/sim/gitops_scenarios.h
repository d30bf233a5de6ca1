// Crash matrix scenarios (see crash_scenarios.h) for recreated clusters, failing rollouts and member placement. They
// cover rules 37 to 46 in operator/plan/README.md.
#pragma once

#include <vector>

#include "operator/sim/crash_scenarios.h"

namespace fairlead::apisim {

std::vector<Scenario> gitops_scenarios();

}  // namespace fairlead::apisim
