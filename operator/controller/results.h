// What becomes of a task, between JSON and the planners' plain data: conditions, snapshots, and what Jobs report.
#pragma once

#include <string>
#include <vector>

#include "operator/kube/api.h"
#include "operator/plan/snapshots.h"

namespace fairlead::ops {

int64_t time_at(const kube::Json& object, std::initializer_list<std::string_view> path);  // Unix ms; 0: none
void sort_oldest_first(std::vector<kube::Json>& objects);

const kube::Json& condition_of(const kube::Json& object, std::string_view type);  // null: it has none
// One condition as a verdict: True is done, False is failed, anything else waits.
plan::Verdict read_condition(const kube::Json& object, std::string_view type);
// It keeps its lastTransitionTime where `object` has it with the same status.
kube::Json make_condition(const kube::Json& object, const char* type, const plan::Verdict& verdict, int64_t now_ms);

// The conditions Complete and Failed, as a Job has them and kubectl wait knows them.
plan::Verdict verdict_of(const kube::Json& object);
int64_t finish_time_of(const kube::Json& object);  // 0: not finished
kube::Json make_conditions(const kube::Json& object, const plan::Verdict& verdict, int64_t now_ms);

// The Jobs that work for a cluster, each with what its last pod reported.
Result<std::vector<plan::Job>> observe_jobs(kube::Api& api, const kube::ObjectKey& cluster, int64_t now_ms);
Status delete_job(kube::Api& api, const kube::ObjectKey& job, const std::string& uid);

}  // namespace fairlead::ops
