// Scenarios in which a cluster of a pair is created, restored or recovered with an unchanged manifest.
#pragma once

#include "operator/sim/crash_scenarios.h"

namespace fairlead::apisim {

std::vector<Scenario> pair_scenarios();

}  // namespace fairlead::apisim
