#include "operator/apiserver/job_controller.h"

#include <algorithm>

namespace fairlead::apisim {
namespace {

using kube::at;
using kube::string_at;

constexpr int64_t kBackOffMs = 10'000;
constexpr int64_t kDoublingsMax = 5;
constexpr int64_t kBackoffLimit = 6;  // Kubernetes' default
const Gvr kJobs{"batch", "v1", "jobs"};

size_t call(Server& server, kube::Verb verb, const Gvr& gvr, const ObjectKey& key, Json body) {
  Request r;
  r.verb = verb;
  r.gvr = gvr;
  r.key = key;
  r.subresource = body.contains("status") ? "status" : "";
  r.body = std::move(body);
  return server.call(r, "job-controller").is_ok() ? 1 : 0;
}

int64_t age_ms(const Server& server, const Json& object) {
  return server.time_ms() - *kube::parse_time(string_at(object, {"metadata", "creationTimestamp"}));
}

size_t finish(Server& server, const Json& job, const char* type, const char* reason, const char* message) {
  const Json condition = {{"type", type},
                          {"status", "True"},
                          {"reason", reason},
                          {"message", message},
                          {"lastTransitionTime", kube::format_time(server.time_ms())}};
  return call(server, kube::Verb::kMergePatch, kJobs, kube::key_of(job),
              {{"status", {{"conditions", Json::array({condition})}}}});
}

bool fails_job(const Json& job, const Json& pod) {
  for (const Json& rule : at(job, {"spec", "podFailurePolicy", "rules"})) {
    if (string_at(rule, {"action"}) != "FailJob") continue;
    const Json& codes = at(rule, {"onExitCodes", "values"});
    for (const Json& container : at(pod, {"status", "containerStatuses"})) {
      const Json& code = at(container, {"state", "terminated", "exitCode"});
      if (std::find(codes.begin(), codes.end(), code) != codes.end()) return true;
    }
  }
  return false;
}

size_t create_pod(Server& server, const Json& job) {
  constexpr size_t kPrefixMax = 57;
  constexpr uint64_t kSuffixes = 100'000;
  Json pod = at(job, {"spec", "template"});
  pod["apiVersion"] = "v1";
  pod["kind"] = "Pod";
  Json& metadata = pod["metadata"];
  metadata["namespace"] = kube::namespace_of(job);
  metadata["name"] =
      kube::name_of(job).substr(0, kPrefixMax) + "-" + std::to_string(server.resource_version() % kSuffixes);
  metadata["labels"]["batch.kubernetes.io/job-name"] = kube::name_of(job);
  metadata["ownerReferences"] = Json::array({kube::controller_reference(job)});
  return call(server, kube::Verb::kCreate, kube::gvr::kPods, kube::key_of(pod), pod);
}

size_t run_job(Server& server, const Json& job) {
  int64_t failures = 0, youngest_ms = INT64_MAX;
  ObjectPtr active;
  for (const ObjectPtr& pod : server.all(kube::gvr::kPods, kube::namespace_of(job))) {
    if (string_at(kube::controller_of(*pod), {"uid"}) != kube::uid_of(job)) continue;
    const std::string phase = string_at(*pod, {"status", "phase"});
    if (phase == "Succeeded")
      return finish(server, job, "Complete", "CompletionsReached", "Reached expected number of succeeded pods");
    if (phase != "Failed") {
      active = pod;
      continue;
    }
    if (fails_job(job, *pod))
      return finish(server, job, "Failed", "PodFailurePolicy", "A container's exit code matches a FailJob rule");
    ++failures;
    youngest_ms = std::min(youngest_ms, age_ms(server, *pod));
  }
  const int64_t deadline_ms = kube::int_at(job, {"spec", "activeDeadlineSeconds"}) * 1000;
  if (deadline_ms != 0 && age_ms(server, job) >= deadline_ms) {
    if (active != nullptr) call(server, kube::Verb::kDelete, kube::gvr::kPods, kube::key_of(*active), {});
    return finish(server, job, "Failed", "DeadlineExceeded", "Job was active longer than specified deadline");
  }
  if (failures > kube::int_at(job, {"spec", "backoffLimit"}, kBackoffLimit)) {
    return finish(server, job, "Failed", "BackoffLimitExceeded", "Job has reached the specified backoff limit");
  }
  const bool backs_off = failures != 0 && youngest_ms < kBackOffMs << std::min(failures - 1, kDoublingsMax);
  return active != nullptr || backs_off ? 0 : create_pod(server, job);
}

}  // namespace

size_t run_jobs(Server& server) {
  size_t changed = 0;
  for (const ObjectPtr& job : server.all(kJobs)) {
    if (!kube::is_terminating(*job) && at(*job, {"status", "conditions"}).empty()) changed += run_job(server, *job);
  }
  return changed;
}

}  // namespace fairlead::apisim
