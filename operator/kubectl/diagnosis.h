// Finds the most important problem of a cluster (the `Target` of a kubectl plugin command) and suggests what to run.
#pragma once

#include <optional>
#include <string>

#include "operator/kubectl/target.h"

namespace fairlead::kubectl {

struct Diagnosis {
  std::string cause, command, runbook;  // the problem, the command to run next, and a link to the documentation
};

// Returns a diagnosis if the status is stale, because the operator is not running or has not observed the spec.
std::optional<Diagnosis> stale_status(const Target& target);
std::optional<Diagnosis> diagnose(const Target& target);  // nullopt if the cluster is healthy
bool is_abnormal(const Json& condition);                  // whether this status condition indicates a problem
std::string schedule_problem(const Json& schedule);       // empty if the backup schedule is healthy

}  // namespace fairlead::kubectl
