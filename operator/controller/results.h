// Reads and writes the status conditions of tasks, and reads the results of their Jobs. A task is a custom resource
// that runs once: a FairleadOperation, FairleadBackup or FairleadRestore.
#pragma once

#include <string>
#include <vector>

#include "operator/kube/api.h"
#include "operator/plan/snapshots.h"

namespace fairlead::ops {

// Returns Unix milliseconds, or 0 if the field is absent.
int64_t time_at(const kube::Json& object, std::initializer_list<std::string_view> path);
void sort_oldest_first(std::vector<kube::Json>& objects);

const kube::Json& condition_of(const kube::Json& object, std::string_view type);  // Returns null if absent.
bool is_condition_true(const kube::Json& object, std::string_view type);
// Maps a condition's status to a state: True is kDone, False is kFailed, and anything else is kWaiting.
plan::TaskState read_condition(const kube::Json& object, std::string_view type);
// The inverse of read_condition(). Keeps the lastTransitionTime from `object` if the status is unchanged.
kube::Json make_condition(const kube::Json& object, const char* type, const plan::TaskState& state, int64_t now_ms);

// These read and build the conditions Complete and Failed, which work like those of a Job.
plan::TaskState task_state_of(const kube::Json& object);
int64_t finish_time_of(const kube::Json& object);  // Returns 0 if the task has not finished.
kube::Json make_conditions(const kube::Json& object, const plan::TaskState& state, int64_t now_ms);

// Lists a cluster's Jobs, each with the result of its latest pod.
Result<std::vector<plan::Job>> observe_jobs(kube::Api& api, const kube::ObjectKey& cluster, int64_t now_ms);
Status delete_job(kube::Api& api, const kube::ObjectKey& job, const std::string& uid);

}  // namespace fairlead::ops
