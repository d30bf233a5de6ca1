// The crash matrix's scenarios for standbys and continuous backup.
#pragma once

#include <vector>

#include "operator/sim/crash_scenarios.h"

namespace fairlead::apisim {

using Step = std::function<void(TestWorld&)>;

Step in_order(std::vector<Step> steps);  // The cluster converges between the steps. Faults are injected after the last.
Step set_spec(const char* spec);
Step apply_object(const kube::Gvr& kind, const char* name, const char* spec);  // unless it exists

std::vector<Scenario> replication_scenarios();

}  // namespace fairlead::apisim
