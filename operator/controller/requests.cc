#include "operator/controller/requests.h"

#include "operator/controller/execute.h"
#include "operator/controller/objects.h"
#include "operator/controller/results.h"
#include "operator/crd/tasks.h"
#include "operator/crd/types.h"
#include "operator/plan/plan.h"

namespace fairlead::ops {
namespace {

using kube::Json;

plan::Request request_to_plan(const Json& operation) {
  auto q = crd::read_task<plan::Request>(operation);
  q.terminating = kube::is_terminating(operation);
  q.finished_ms = finish_time_of(operation);
  return q;
}

}  // namespace

std::string referenced_cluster(const Json& operation) {
  return kube::string_at(operation, {"spec", "clusterRef", "name"});
}

Result<std::vector<Json>> list_referring(kube::Api& api, const kube::Gvr& gvr, const kube::ObjectKey& cluster) {
  kube::ListOptions options;
  options.ns = cluster.ns;
  Result<kube::ObjectList> listed = api.list(gvr, options);
  if (listed.code() == Code::kNotFound || listed.code() == Code::kPermissionDenied) return std::vector<Json>();
  RETURN_IF_ERROR(listed.status());
  std::erase_if(listed->items, [&](const Json& item) { return referenced_cluster(item) != cluster.name; });
  sort_oldest_first(listed->items);
  return std::move(listed->items);
}

Status report_status(kube::Api& api, const kube::Gvr& gvr, const Json& object, const Json& status) {
  if (kube::at(object, {"status"}) == status) return {};
  const Status written = write_status(api, gvr, object, status).status();
  // If the object was deleted or changed concurrently, the next reconciliation handles it.
  return written.code() == Code::kNotFound || written.code() == Code::kAborted ? Status() : written;
}

void emit_result_event(kube::EventRecorder& events, const Json& object, const plan::TaskState& state, int64_t now_ms) {
  if (state.progress == plan::Progress::kWaiting) return;
  const bool failed = state.progress == plan::Progress::kFailed;
  events.emit(object, failed ? kube::EventType::kWarning : kube::EventType::kNormal, state.reason, state.message,
              now_ms);
}

Status observe_requests(kube::Api& api, const kube::ObjectKey& cluster, View* view) {
  ASSIGN_OR_RETURN(const std::vector<Json> operations, list_referring(api, gvr::kOperations, cluster));
  for (const Json& operation : operations) {
    view->observed.requests.push_back(request_to_plan(operation));
    view->requests.emplace(kube::name_of(operation), operation);
  }
  return {};
}

Status report_requests(kube::Api& api, kube::EventRecorder& events, const View& view,
                       const std::vector<plan::RequestReport>& reports) {
  const int64_t now_ms = view.observed.now_ms;
  for (const plan::RequestReport& report : reports) {
    const Json& operation = view.requests.at(report.name);
    const plan::TaskState state{report.progress, report.reason, report.message};
    RETURN_IF_ERROR(
        report_status(api, gvr::kOperations, operation, {{"conditions", make_conditions(operation, state, now_ms)}}));
    emit_result_event(events, operation, state, now_ms);
  }
  return {};
}

Result<bool> report_no_cluster(kube::Api& api, const kube::ObjectKey& cluster, int64_t now_ms) {
  bool waits = false;
  for (const kube::Gvr& kind : {gvr::kOperations, gvr::kRestores}) {
    ASSIGN_OR_RETURN(const std::vector<Json> objects, list_referring(api, kind, cluster));
    for (const Json& object : objects) {
      if (finish_time_of(object) != 0 || kube::is_terminating(object)) continue;
      const bool late = now_ms - time_at(object, {"metadata", "creationTimestamp"}) > plan::kRequestPatienceMs;
      waits |= !late;
      const plan::TaskState state{late ? plan::Progress::kFailed : plan::Progress::kWaiting, "ClusterNotFound",
                                  "there is no FairleadCluster " + cluster.name + " in this namespace"};
      RETURN_IF_ERROR(report_status(api, kind, object, {{"conditions", make_conditions(object, state, now_ms)}}));
    }
  }
  return waits;
}

}  // namespace fairlead::ops
