// FairleadOperations as objects of the API server: read for the planner, and told what became of them. And what they
// share with the other kinds that have a spec.clusterRef.
#pragma once

#include <string>
#include <vector>

#include "base/status.h"
#include "operator/controller/observe.h"
#include "operator/kube/api.h"
#include "operator/kube/events.h"
#include "operator/plan/decision.h"

namespace fairlead::ops {

std::string cluster_of_request(const kube::Json& operation);

// Oldest first. Where the kind does not exist or may not be read, there are none: a cluster needs none of them to live.
Result<std::vector<kube::Json>> list_referring(kube::Api& api, const kube::Gvr& gvr, const kube::ObjectKey& cluster);
Status report_status(kube::Api& api, const kube::Gvr& gvr, const kube::Json& object, const kube::Json& status);
void emit_end(kube::EventRecorder& events, const kube::Json& object, const plan::Verdict& verdict, int64_t now_ms);

Status observe_requests(kube::Api& api, const kube::ObjectKey& cluster, View* view);
Status report_requests(kube::Api& api, kube::EventRecorder& events, const View& view,
                       const std::vector<plan::RequestReport>& reports);
// To those that name a cluster which is not there. It may still come: true while one waits for it.
Result<bool> report_no_cluster(kube::Api& api, const kube::ObjectKey& cluster, int64_t now_ms);

}  // namespace fairlead::ops
