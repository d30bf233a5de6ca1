// Implements the hibernate command, which sets spec.replicas to 0 and restores it.

#include <iostream>

#include "base/units.h"
#include "operator/kubectl/terminal.h"
#include "operator/kubectl/wait.h"

namespace fairlead::kubectl {

namespace {

int64_t replicas_of(const Json& cluster) { return int_at(cluster, {"spec", "replicas"}); }

// A hibernated cluster keeps its members, so its size need not be noted anywhere.
Result<int64_t> size_when_awake(const Json& cluster, int64_t given) {
  if (const int64_t replicas = replicas_of(cluster); replicas != 0) {
    if (given == 0 || given == replicas) return replicas;
    return failed_precondition("the cluster is not hibernated (scaled to zero): resize it with 'kubectl scale'");
  }
  if (given != 0) return given;
  const Json& intent = at(cluster, {"status", "intent"});
  if (at(intent, {"members"}).empty() || !at(intent, {"operation"}).is_null()) {
    return failed_precondition(
        "the cluster has no members, or a membership change is in progress: set the size with --replicas");
  }
  return static_cast<int64_t>(at(intent, {"members"}).size());
}

Result<Progress> scale_progress(const Json& cluster, int64_t replicas) {
  if (replicas_of(cluster) != replicas) {
    return failed_precondition("another client set spec.replicas to " + std::to_string(replicas_of(cluster)) +
                               "; if a GitOps tool manages the cluster, change it there");
  }
  if (!status_is_current(cluster)) return Progress{};
  if (replicas != 0) return Progress{is_true(cluster, "Ready"), explanation(cluster, "Ready")};
  const int64_t pods = int_at(cluster, {"status", "replicas"});
  const bool accepted = int_at(cluster, {"status", "intent", "target", "replicas"}) == 0;
  return Progress{accepted && pods == 0,
                  format_count(pods, "pod") + " left: " + string_at(cluster, {"status", "plan", "why"})};
}

Result<Json> scale(const Target& target, const Options& options, int64_t replicas) {
  if (replicas == replicas_of(target.cluster)) return target.cluster;
  if (bool_at(target.cluster, {"spec", "paused"}))
    return failed_precondition("the cluster is paused: set spec.paused to false first");
  const std::string warning = "This stops all members of " + target.description() +
                              ".\nThe cluster is unavailable until 'hibernate --undo'. The volumes are kept.";
  if (replicas == 0 && !options.yes) RETURN_IF_ERROR(confirm(warning, target.name));
  // The UID ensures that the patch does not apply to a new cluster of the same name.
  const Json patch = {{"metadata", {{"uid", kube::uid_of(target.cluster)}}}, {"spec", {{"replicas", replicas}}}};
  return target.api.merge_patch(kClusters, {target.ns, target.name}, patch, kPluginWriteOptions);
}

}  // namespace

Result<Exit> hibernate(const Target& target, const Options& options) {
  if (!options.undo && options.replicas != 0) return invalid_argument("--replicas requires --undo");
  ASSIGN_OR_RETURN(const int64_t replicas,
                   options.undo ? size_when_awake(target.cluster, options.replicas) : int64_t{0});
  ASSIGN_OR_RETURN(Json cluster, scale(target, options, replicas));
  std::cout << reference(kClusters, cluster) << " scaled to " << replicas << std::endl;
  if (!options.wait) return Exit::kOk;
  const Check check = [replicas](const Json& now) { return scale_progress(now, replicas); };
  ASSIGN_OR_RETURN(const Exit exit, wait_for(target.api, kClusters, cluster, options.timeout, check));
  if (exit == Exit::kOk) std::cout << explanation(cluster, "Ready") << "\n";
  return exit;
}

}  // namespace fairlead::kubectl
