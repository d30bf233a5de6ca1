#include "operator/local/pod.h"

namespace fairlead::local {
namespace {

using Containers = std::list<Container>;

// `kubectl delete` waits for ever if another pod has taken the name before its watch begins.
constexpr std::chrono::milliseconds kTerminatingMin{500};

bool all(const Containers& list, bool (*test)(const Container&)) { return std::all_of(list.begin(), list.end(), test); }
bool has_succeeded(const Container& c) { return c.final_exit_code() == 0; }
bool has_not_failed(const Container& c) { return c.final_exit_code().value_or(0) == 0; }
bool is_idle(const Container& c) { return !c.is_running(); }

}  // namespace

Pod::Pod(Sandbox sandbox) : sandbox_(std::move(sandbox)), start_time_(kube::format_time(sandbox_.server.time_ms())) {
  using Restart = Container::Restart;
  const Json& spec = at(*sandbox_.pod, {"spec"});
  const std::string policy = string_at(spec, {"restartPolicy"});
  const Restart until_done = policy == "Never" ? Restart::kNever : Restart::kOnFailure;
  const Restart restart = policy.empty() || policy == "Always" ? Restart::kAlways : until_done;
  for (const Json& one : at(spec, {"initContainers"})) init_containers_.emplace_back(sandbox_, one, until_done);
  for (const Json& one : at(spec, {"containers"})) containers_.emplace_back(sandbox_, one, restart);
}

Pod::~Pod() {
  init_containers_.clear();
  containers_.clear();
  remove_tree(sandbox_.node.pod_dir(*sandbox_.pod));
}

void Pod::step(ObjectPtr object) {
  sandbox_.pod = std::move(object);
  const Json& pod = *sandbox_.pod;
  if (kube::is_terminating(pod) && !deleted_at_) deleted_at_ = Clock::now();
  if (deleted_at_ || has_terminated(pod)) {
    const std::chrono::seconds grace(int_at(pod, {"metadata", "deletionGracePeriodSeconds"}));
    for (Container& container : init_containers_) container.stop(grace);
    for (Container& container : containers_) container.stop(grace);
    return;
  }
  const uint64_t version = sandbox_.server.resource_version();
  if (std::exchange(volumes_version_, version) != version || !volumes_.is_ok()) volumes_ = sandbox_.volumes.sync(pod);
  for (Container& container : init_containers_) {
    container.step(volumes_);
    if (!has_succeeded(container)) return;
  }
  for (Container& container : containers_) container.step(volumes_);
}

bool Pod::may_be_removed() const {
  return deleted_at_ && Clock::now() - *deleted_at_ >= kTerminatingMin && all(init_containers_, is_idle) &&
         all(containers_, is_idle);
}

const char* Pod::phase() const {
  if (!all(init_containers_, has_not_failed)) return "Failed";
  if (all(containers_, has_succeeded)) return "Succeeded";
  if (all(containers_, [](const Container& c) { return c.final_exit_code().has_value(); })) return "Failed";
  return all(containers_, [](const Container& c) { return c.has_run(); }) ? "Running" : "Pending";
}

Json Pod::condition(const char* type, bool is_true) const {
  const char* status = is_true ? "True" : "False";
  const Json& before = condition_of(*sandbox_.pod, type);
  if (string_at(before, {"status"}) == status) return before;
  return {{"type", type}, {"status", status}, {"lastTransitionTime", kube::format_time(sandbox_.server.time_ms())}};
}

Json Pod::status() const {
  const bool ready = all(containers_, [](const Container& c) { return c.is_ready(); });
  Json status = {{"phase", phase()}, {"hostIP", "127.0.0.1"}, {"podIP", ip()}, {"startTime", start_time_}};
  status["podIPs"][0]["ip"] = ip();
  status["conditions"] = {condition("PodScheduled", true),
                          condition("Initialized", all(init_containers_, has_succeeded)),
                          condition("ContainersReady", ready), condition("Ready", ready)};
  for (const Container& container : init_containers_) status["initContainerStatuses"].push_back(container.status());
  for (const Container& container : containers_) status["containerStatuses"].push_back(container.status());
  return status;
}

}  // namespace fairlead::local
