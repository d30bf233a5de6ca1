#include "operator/controller/agents.h"

#include <algorithm>

#include "base/join.h"
#include "operator/controller/convert.h"
#include "operator/controller/job_builder.h"
#include "operator/controller/objects.h"
#include "operator/controller/results.h"
#include "operator/crd/tasks.h"
#include "operator/plan/plan.h"

namespace fairlead::ops {

namespace {

using kube::string_at;
using plan::Task;

std::string service_url(const std::string& ns, const std::string& cluster, bool tls) {
  return (tls ? "https://" : "http://") + plan::client_service_name(cluster) + "." + ns +
         ".svc:" + std::to_string(kClientPort);
}

std::string own_url(const crd::Cluster& cluster) {
  return service_url(cluster.meta.name_space, cluster.meta.name, uses_client_tls(cluster));
}

// These are variables, so that they also apply to commands that a user runs in the pod.
void connect_to_cluster(JobBuilder& job, const crd::Cluster& cluster) {
  job.set_variable("ETCDCTL_ENDPOINTS", own_url(cluster));
  if (!uses_client_tls(cluster)) return;
  const std::string files = job.mount_secret("tls", plan::certificates_name(cluster.meta.name));
  job.set_variable("ETCDCTL_CACERT", files + "/ca.crt");
  job.set_variable("ETCDCTL_CERT", files + "/tls.crt");
  job.set_variable("ETCDCTL_KEY", files + "/tls.key");
}

void connect_to_source(JobBuilder& job, const crd::Cluster& cluster) {
  const crd::ReplicationSource source = cluster.spec.replication.value_or(crd::ReplicationSpec()).source;
  if (!source.archive_path.empty()) {
    const Json store = crd::json_of(source.archive_store.empty() ? cluster.spec.store : source.archive_store);
    job.add({"--from-archive=" + store_url(store, source.archive_path), "--backup-name=*"});
    return job.use_store(store);
  }
  const std::string& ns = source.name_space.empty() ? cluster.meta.name_space : source.name_space;
  job.add({"--from=" + (source.name.empty() ? join(source.endpoints, ",")
                                            : service_url(ns, source.name, !source.tls_secret.empty()))});
  if (!source.tls_secret.empty()) job.use_certificates("source", source.tls_secret, "--from-");
  if (source.drop_v2) job.add({"--drop-v2"});
  job.mount("scratch", "/var/tmp", {{"emptyDir", Json::object()}}, false);  // for the snapshot of an etcd source
  if (source.password_secret.empty()) return;
  job.add({"--user=" + source.username});
  job.set_secret_variable("ETCDCTL_PASSWORD", source.password_secret, "password");
}

void connect_to_both(JobBuilder& job, const crd::Cluster& cluster) {
  job.add({"--to=" + own_url(cluster)});
  if (uses_client_tls(cluster)) job.use_certificates("tls", plan::certificates_name(cluster.meta.name), "--to-");
  connect_to_source(job, cluster);
}

void archive(JobBuilder& job, const crd::Cluster& cluster) {
  const Json store = crd::json_of(cluster.spec.store);
  const crd::ContinuousBackup settings = cluster.spec.continuous.value_or(crd::ContinuousBackup());
  job.add({"snapshot", "archive", "--to=" + store_url(store, cluster.meta.name_space + "/" + cluster.meta.name),
           "--name=" + founding_uid(cluster), "--recovery-window=" + std::to_string(settings.window_ms) + "ms",
           "--listen-metrics=:" + std::to_string(kMetricsPort)});
  job.use_store(store);
  connect_to_cluster(job, cluster);
}

std::string template_of(const Json& pod) { return string_at(pod, {"metadata", "annotations", kAnnotationTemplate}); }

}  // namespace

Json agent_pod(const View& view, const plan::CreateAgent& action) {
  const crd::Cluster& cluster = view.parsed;
  JobBuilder job(cluster, view.defaults, action.task);
  if (action.task == Task::kArchive) {
    archive(job, cluster);
  } else {
    job.add({"replicate"});
    connect_to_both(job, cluster);
    if (action.task == Task::kFence) job.add({"--fence-only"});
  }
  Json pod = job.pod_template();
  pod["spec"]["restartPolicy"] = "OnFailure";
  pod.merge_patch({{"apiVersion", "v1"},
                   {"kind", "Pod"},
                   {"metadata",
                    {{"namespace", cluster.meta.name_space},
                     {"name", action.name},
                     {"labels", {{kLabelAgentOf, cluster.meta.name}, {kLabelClusterUid, founding_uid(cluster)}}},
                     {"annotations", {{kAnnotationTemplate, plan::short_hash(pod.dump())}}},
                     {"ownerReferences", Json::array({kube::controller_reference(view.cluster)})}}}});
  pod["metadata"]["annotations"].emplace("cluster-autoscaler.kubernetes.io/safe-to-evict", "true");
  return pod;
}

Json role_job(const View& view, const Json& operation) {
  constexpr int64_t kStartAndRollbackSeconds = 600;
  const auto request = crd::read_task<plan::Request>(operation);
  JobBuilder job(view.parsed, view.defaults, Task::kChangeRole);
  if (request.kind == plan::RequestKind::kPromote) {
    job.add({"promote", "--force"});
    connect_to_cluster(job, view.parsed);
    if (view.observed.cluster.source == plan::SourceKind::kCluster) connect_to_source(job, view.parsed);
  } else {
    job.add({"switchover", request.kind == plan::RequestKind::kSwitchover ? "--yes" : "--abort",
             "--timeout=" + std::to_string(request.timeout_ms) + "ms"});
    if (request.source_isolated) job.add({"--source-isolated"});
    connect_to_both(job, view.parsed);
  }
  job.add({"--timeline=" + hex(request.timeline), "--command-timeout=20s"});
  return job.finish(plan::child_name(view.parsed.meta.name, plan::task_name(Task::kChangeRole), request.uid), operation,
                    request.timeout_ms / 1000 + kStartAndRollbackSeconds);
}

Status observe_agents(kube::Api& api, const kube::ObjectKey& cluster, View* view) {
  plan::Observed& o = view->observed;
  if (std::ranges::any_of(o.requests, &plan::Request::changes_role)) {
    ASSIGN_OR_RETURN(o.role_jobs, observe_jobs(api, cluster, o.now_ms));
  }
  kube::ListOptions options;
  options.ns = cluster.ns;
  options.label_selector = std::string(kLabelAgentOf) + "=" + cluster.name;
  ASSIGN_OR_RETURN(kube::ObjectList pods, api.list(kube::gvr::kPods, options));
  sort_oldest_first(pods.items);
  for (const Json& object : pods.items) {
    const plan::Pod pod = pod_to_plan(object, o.now_ms);
    const bool owned = pod.owner_uid == o.cluster.uid;
    if (!owned && !(pod.owner_uid.empty() && pod.cluster_uid == founding_uid(view->parsed))) continue;
    const Task task = task_of(object);
    o.agents.push_back({task, pod, owned && template_of(object) == template_of(agent_pod(*view, {pod.name, task}))});
    const std::string ip = string_at(object, {"status", "podIP"});
    if (task != Task::kArchive || pod.terminating || ip.empty()) continue;
    view->archiver = {pod.name,
                      (ip.find(':') == std::string::npos ? ip : "[" + ip + "]") + ":" + std::to_string(kMetricsPort),
                      pod.uid, nullptr, ""};
  }
  return {};
}

void ask_archiver(member::Client& members, View* view) {
  plan::ArchiveState& state = view->observed.archive = {};
  if (view->archiver.endpoint.empty()) return;
  const Json status = Json::parse(members.archiver_status(view->archiver), nullptr, false);
  if (!status.is_object()) return;
  std::ignore = crd::read_fields(status, state);
  state.pod = view->archiver.name;
  state.error = string_at(status, {"error"});
}

}  // namespace fairlead::ops
