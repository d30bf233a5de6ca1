// The crash matrix's scenarios for standbys and continuous backup.
#pragma once

#include <vector>

#include "operator/sim/crash_scenarios.h"

namespace fairlead::apisim {

std::vector<Scenario> replication_scenarios();

}  // namespace fairlead::apisim
