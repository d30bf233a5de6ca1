// Backup, schedule and restore scenarios, which tests repeat with a fault at each API call of the operator. The helpers
// act on a TestWorld: a simulated Kubernetes with one cluster and its operator.
#pragma once

#include <string>
#include <vector>

#include "operator/sim/crash_scenarios.h"

namespace fairlead::apisim {

std::vector<Scenario> backup_scenarios();

// These create or patch an object that refers to the test cluster. `spec` is JSON text.
void create(TestWorld& w, const kube::Gvr& kind, const std::string& name, const std::string& spec = "{}");
void change(TestWorld& w, const kube::Gvr& kind, const std::string& name, const std::string& spec);
void configure_store(TestWorld& w);                         // Sets spec.backup.store, where backups are saved.
void back_up(TestWorld& w, const std::string& name = "b");  // Configures a store and runs a backup.
void lose_all_volumes(TestWorld& w);

}  // namespace fairlead::apisim
