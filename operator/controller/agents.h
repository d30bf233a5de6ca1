// Builds and observes the pods that replicate and archive (agents), and the Jobs that change a cluster's role.
#pragma once

#include <string>

#include "operator/controller/observe.h"

namespace fairlead::ops {

inline constexpr const char* kLabelAgentOf = "fairlead.io/agent-of";  // names the cluster of an agent

kube::Json agent_pod(const View& view, const plan::CreateAgent& action);
kube::Json role_job(const View& view, const kube::Json& operation);

// Call it after the FairleadOperations are read, and before the members are asked for the effects of their Jobs.
Status observe_agents(kube::Api& api, const kube::ObjectKey& cluster, View* view);
void ask_archiver(member::Client& members, View* view);

}  // namespace fairlead::ops
