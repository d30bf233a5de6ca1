#include "operator/controller/agents.h"

#include <algorithm>

#include "base/join.h"
#include "base/planted.h"
#include "base/text.h"
#include "operator/controller/convert.h"
#include "operator/controller/job_builder.h"
#include "operator/controller/objects.h"
#include "operator/controller/pod_check.h"
#include "operator/controller/results.h"
#include "operator/controller/source.h"
#include "operator/crd/tasks.h"
#include "operator/plan/plan.h"

namespace fairlead::ops {

namespace {

using kube::string_at;
using plan::Task;

constexpr const char* kAnnotationSecrets = "fairlead.io/secrets";  // SecretVersions, as JSON
constexpr const char* kScratchVolume = "scratch";

std::string own_url(const crd::Cluster& cluster) {
  return client_service_url(cluster.meta.name_space, cluster.meta.name, uses_client_tls(cluster));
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
  job.add({"--from=" + join(source_endpoints(cluster), ",")});
  if (!source.tls_secret.empty()) job.use_certificates("source", source.tls_secret, "--from-");
  if (source.drop_v2) job.add({"--drop-v2"});
  if (source.password_secret.empty()) return;
  // The standby gets a new password only through the replicator, which therefore uses its certificate there.
  job.set_secret_variable("SOURCE_PASSWORD", source.password_secret, "password");
  job.set_variable("FAIRLEADCTL_FROM_USER", replace_all(source.username, "$", "$$") + ":$(SOURCE_PASSWORD)");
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

// The snapshot of an etcd source is stored there. An emptyDir makes `kubectl drain` ask for a flag, so others get none.
bool needs_scratch(const View& view, Task task) {
  const plan::SourceState& source = view.observed.source;
  const bool has_endpoints = view.parsed.spec.replication && !view.parsed.spec.replication->source.endpoints.empty();
  return task != Task::kArchive && has_endpoints && (!source.answered || source.is_etcd);
}

void add_scratch(Json& pod) {
  pod["spec"]["volumes"].push_back({{"name", kScratchVolume}, {"emptyDir", Json::object()}});
  pod["spec"]["containers"][0]["volumeMounts"].push_back({{"name", kScratchVolume}, {"mountPath", "/var/tmp"}});
}

bool has_scratch(const Json& pod) {
  const Json& volumes = kube::at(pod, {"spec", "volumes"});
  return std::any_of(volumes.begin(), volumes.end(),
                     [](const Json& v) { return string_at(v, {"name"}) == kScratchVolume; });
}

// An agent needs little while it streams. It keeps a member's limits, which leave room for a base backup.
void lower_requests(Json& pod) {
  for (const char* kind : {"containers", "initContainers"}) {
    if (!pod["spec"].contains(kind)) continue;
    for (Json& container : pod["spec"][kind])
      for (const auto& [resource, amount] : {std::pair{"cpu", "50m"}, {"memory", "128Mi"}}) {
        std::string own = string_at(container, {"resources", "requests", resource});
        if (own.empty()) own = string_at(container, {"resources", "limits", resource});
        const bool is_number = kube::at(container, {"resources", "requests", resource}).is_number();
        if (is_number || thousandths(own) > thousandths(amount)) container["resources"]["requests"][resource] = amount;
      }
  }
}

// A deleted Secret replaces nothing, because a new pod could not start.
bool has_current_secrets(const Json& pod, const SecretVersions& versions) {
  const Json used = Json::parse(string_at(pod, {"metadata", "annotations", kAnnotationSecrets}), nullptr, false);
  return PLANTED(kOperatorSecretsIgnored) || std::ranges::all_of(versions, [&](const auto& secret) {
           return secret.second.empty() || string_at(used, {secret.first}) == secret.second;
         });
}

// When a node stops being ready, Kubernetes marks its pods as not ready, but leaves the state of their containers.
bool has_lost_node(const Json& pod) {
  return is_condition_true(pod, "ContainersReady") && string_at(condition_of(pod, "Ready"), {"status"}) == "False" &&
         kube::at(pod, {"spec", "readinessGates"}).empty();
}

// Returns the part of an agent's pod that follows from the cluster's spec.
Json agent_template(const View& view, Task task) {
  const crd::Cluster& cluster = view.parsed;
  JobBuilder job(cluster, view.defaults, task);
  if (task == Task::kArchive) {
    archive(job, cluster);
  } else {
    job.add({"replicate"});
    connect_to_both(job, cluster);
    if (task == Task::kFence) job.add({"--fence-only"});
  }
  Json pod = job.pod_template();
  pod["spec"]["restartPolicy"] = "OnFailure";
  return pod;
}

}  // namespace

Json agent_pod(const View& view, const plan::CreateAgent& action) {
  const crd::Cluster& cluster = view.parsed;
  Json pod = agent_template(view, action.task);
  pod.merge_patch({{"apiVersion", "v1"},
                   {"kind", "Pod"},
                   {"metadata",
                    {{"namespace", cluster.meta.name_space},
                     {"name", action.name},
                     {"labels", {{kLabelAgentOf, cluster.meta.name}, {kLabelClusterUid, founding_uid(cluster)}}},
                     {"annotations", {{kAnnotationTemplate, plan::short_hash(pod.dump())}}},
                     {"ownerReferences", Json::array({kube::controller_reference(view.cluster)})}}}});
  if (const auto secrets = view.agent_secrets.find(action.task); secrets != view.agent_secrets.end())
    pod["metadata"]["annotations"][kAnnotationSecrets] = Json(secrets->second).dump();
  if (needs_scratch(view, action.task)) add_scratch(pod);
  if (!action.full_size) lower_requests(pod);
  pod["metadata"]["annotations"].emplace("cluster-autoscaler.kubernetes.io/safe-to-evict", "true");
  return pod;
}

Json role_job(const View& view, const Json& operation) {
  constexpr int64_t kStartAndRollbackSeconds = 600;
  const auto request = crd::read_task<plan::Request>(operation);
  if (request.kind == plan::RequestKind::kListBackups) return requested_list_job(operation, view.parsed, view.defaults);
  JobBuilder job(view.parsed, view.defaults, Task::kChangeRole);
  if (request.kind == plan::RequestKind::kDrill) {
    job.add({"promote", "--drill"});
    connect_to_cluster(job, view.parsed);
  } else if (request.kind == plan::RequestKind::kPromote) {
    job.add({"promote", "--force"});
    connect_to_cluster(job, view.parsed);
    if (view.observed.cluster.source == plan::SourceKind::kCluster && !request.source_isolated)
      connect_to_source(job, view.parsed);
  } else {
    job.add({"switchover", request.kind == plan::RequestKind::kSwitchover ? "--yes" : "--abort",
             "--timeout=" + std::to_string(request.timeout_ms) + "ms"});
    if (request.source_isolated) job.add({"--source-isolated"});
    connect_to_both(job, view.parsed);
    job.mount(kScratchVolume, "/var/tmp", {{"emptyDir", Json::object()}}, false);
  }
  job.add({"--timeline=" + hex(request.timeline), "--command-timeout=20s"});
  return job.finish(plan::child_name(view.parsed.meta.name, plan::task_name(Task::kChangeRole), request.uid), operation,
                    request.timeout_ms / 1000 + kStartAndRollbackSeconds);
}

Status observe_agents(kube::Api& api, const kube::ObjectKey& cluster, View* view) {
  plan::Observed& o = view->observed;
  if (std::ranges::any_of(o.requests, &plan::Request::has_job)) {
    ASSIGN_OR_RETURN(o.role_jobs, observe_jobs(api, cluster, o.now_ms));
  }
  for (const Task task : {Task::kReplicate, Task::kArchive}) {
    if (task == Task::kArchive ? !o.cluster.archives : o.cluster.source == plan::SourceKind::kNone) continue;
    ASSIGN_OR_RETURN(view->agent_secrets[task],
                     read_secret_versions(api, cluster.ns, agent_template(*view, task)["spec"]));
    if (task == Task::kReplicate) view->agent_secrets[Task::kFence] = view->agent_secrets[task];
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
    const bool has_succeeded = task == Task::kFence && pod.phase == plan::PodPhase::kSucceeded;
    // Only an answer of the source shows whether it is etcd.
    const bool has_right_volumes = !o.source.answered || has_scratch(object) == needs_scratch(*view, task);
    const bool current = template_of(object) == plan::short_hash(agent_template(*view, task).dump()) &&
                         has_current_secrets(object, view->agent_secrets[task]) && has_right_volumes;
    o.agents.push_back({task, pod, owned && (current || has_succeeded), has_lost_node(object)});
    const std::string ip = string_at(object, {"status", "podIP"});
    if (task != Task::kArchive || pod.terminating || o.agents.back().node_lost || ip.empty()) continue;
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
