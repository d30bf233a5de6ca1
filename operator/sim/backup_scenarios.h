// Crash matrix scenarios (see crash_scenarios.h) for backups, schedules and restores, and helpers for user actions.
#pragma once

#include <string>
#include <vector>

#include "operator/sim/crash_scenarios.h"

namespace fairlead::apisim {

std::vector<Scenario> backup_scenarios();

// These create or patch an object that refers to the test cluster. `spec` is JSON text.
void create(TestWorld& w, const kube::Gvr& kind, const std::string& name, const std::string& spec = "{}");
void change(TestWorld& w, const kube::Gvr& kind, const std::string& name, const std::string& spec);
void configure_store(TestWorld& w);
void back_up(TestWorld& w, const std::string& name = "b");  // Configures a store and runs a backup.
void lose_all_volumes(TestWorld& w);

}  // namespace fairlead::apisim
