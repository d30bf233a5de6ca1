// The crash matrix's scenarios of backups, schedules and restores, and what users do in them.
#pragma once

#include <string>
#include <vector>

#include "operator/sim/crash_scenarios.h"

namespace fairlead::apisim {

std::vector<Scenario> backup_scenarios();

// `spec` is JSON text. Objects of the other kinds refer to the world's cluster.
void create(TestWorld& w, const kube::Gvr& kind, const std::string& name, const std::string& spec = "{}");
void change(TestWorld& w, const kube::Gvr& kind, const std::string& name, const std::string& spec);
void give_store(TestWorld& w);
void back_up(TestWorld& w, const std::string& name = "b");  // with a store, and until it has ended
void lose_all_volumes(TestWorld& w);

}  // namespace fairlead::apisim
