// Reads FairleadOperations (one-time tasks, called requests here) into the View, which holds what one reconciliation
// has read. The report_*() functions write status subresources. Some helpers work on any kind with a spec.clusterRef.
#pragma once

#include <string>
#include <vector>

#include "base/status.h"
#include "operator/controller/observe.h"
#include "operator/kube/api.h"
#include "operator/kube/events.h"
#include "operator/plan/decision.h"

namespace fairlead::ops {

std::string referenced_cluster(const kube::Json& object);  // Returns spec.clusterRef.name.

// Lists the objects that refer to `cluster`, oldest first. Returns an empty list if the CRD or the permission is
// missing, because a cluster can run without them.
Result<std::vector<kube::Json>> list_referring(kube::Api& api, const kube::Gvr& gvr, const kube::ObjectKey& cluster);
Status report_status(kube::Api& api, const kube::Gvr& gvr, const kube::Json& object, const kube::Json& status);
void emit_result_event(kube::EventRecorder& events, const kube::Json& object, const plan::TaskState& state,
                       int64_t now_ms);  // Does nothing until the task has succeeded or failed.

Status observe_requests(kube::Api& api, const kube::ObjectKey& cluster, View* view);
Status report_requests(kube::Api& api, kube::EventRecorder& events, const View& view,
                       const std::vector<plan::RequestReport>& reports);
// Reports ClusterNotFound in the status of the operations and restores that refer to a missing cluster. They wait a
// limited time for the cluster to appear. Returns true if any of them is still waiting.
Result<bool> report_no_cluster(kube::Api& api, const kube::ObjectKey& cluster, int64_t now_ms);

}  // namespace fairlead::ops
