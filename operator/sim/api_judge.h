// Replays the API server's write log and checks each of the operator's writes against the safety rules in
// operator/plan/README.md, independently of the planner.
#pragma once

#include <string>
#include <vector>

#include "operator/apiserver/server.h"

namespace fairlead::apisim {

// Returns one message per violation. Only writes by actors whose names start with `operator_prefix` are checked.
std::vector<std::string> judge_log(const std::vector<WriteRecord>& log, const std::string& operator_prefix);

// Counts the objects that operators created and deleted, by resource, as text such as "create pods=3; ".
std::string count_writes(const std::vector<WriteRecord>& log, const std::string& operator_prefix);

}  // namespace fairlead::apisim
