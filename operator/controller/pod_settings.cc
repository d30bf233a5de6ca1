#include "operator/controller/pod_settings.h"

#include <algorithm>

#include "operator/controller/objects.h"

namespace fairlead::ops {

Json pod_security_context(const Json& pods) {
  Json context = kube::at(pods, {"securityContext"});
  if (context.is_null()) context = {{"runAsUser", kServerUid}, {"runAsGroup", kServerUid}, {"fsGroup", kServerUid}};
  context.update({{"runAsNonRoot", true},
                  {"fsGroupChangePolicy", "OnRootMismatch"},
                  {"seccompProfile", {{"type", "RuntimeDefault"}}}});
  return context;
}

void apply_pod_settings(const Json& settings, Json& pod) {
  for (const char* field : {"labels", "annotations"})
    for (const auto& item : kube::at(settings, {field}).items())
      pod["metadata"][field].emplace(item.key(), item.value());
  Json& spec = pod["spec"];
  for (const char* field : {"serviceAccountName", "priorityClassName"})
    if (settings.contains(field)) spec[field] = settings[field];

  Json& container = spec["containers"][0];
  for (const Json& variable : kube::at(settings, {"env"})) {
    Json& env = container["env"];
    const auto same =
        std::find_if(env.begin(), env.end(), [&](const Json& e) { return e["name"] == variable["name"]; });
    if (same != env.end()) env.erase(same);
    env.push_back(variable);
  }

  // A ResourceQuota requires resources of every container. Equal ones add nothing to the pod's total.
  if (spec.contains("initContainers") && container.contains("resources"))
    for (Json& init : spec["initContainers"]) init["resources"] = container["resources"];
}

}  // namespace fairlead::ops
