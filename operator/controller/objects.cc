#include "operator/controller/objects.h"

#include <algorithm>

#include "base/join.h"
#include "base/planted.h"
#include "base/time.h"
#include "operator/controller/pod_settings.h"
#include "operator/plan/discovery_url.h"
#include "operator/plan/plan.h"

namespace fairlead::ops {
namespace {

constexpr const char* kCertificatesPath = "/etc/fairlead/tls";
constexpr const char *kListenClients = "ETCD_LISTEN_CLIENT_URLS", *kListenPeers = "ETCD_LISTEN_PEER_URLS";

Json labels_of_cluster(const Json& cluster) {
  const std::string name = kube::name_of(cluster);
  const std::string founder = kube::string_at(cluster, {"status", "intent", "foundingUID"});
  return {{"app.kubernetes.io/name", "fairlead"},
          {kLabelInstance, name},
          {"app.kubernetes.io/managed-by", kFieldManager},
          {kLabelCluster, name},
          {kLabelClusterUid, founder.empty() ? kube::uid_of(cluster) : founder}};
}

Json object(const std::string& api_version, const std::string& kind, const Json& cluster, const std::string& name) {
  return {{"apiVersion", api_version},
          {"kind", kind},
          {"metadata",
           {{"namespace", kube::namespace_of(cluster)}, {"name", name}, {"labels", labels_of_cluster(cluster)}}}};
}

Json owned(Json child, const Json& owner) {
  child["metadata"]["ownerReferences"] = Json::array({kube::controller_reference(owner)});
  // For the time without an owner after --cascade=orphan.
  child["metadata"]["annotations"]["argocd.argoproj.io/sync-options"] = "Prune=false";
  return child;
}

bool is_tls(plan::Transport protocol) { return protocol == plan::Transport::kTls; }
bool needs_certificates(const plan::Target& target) {
  return target.peers != plan::Transport::kPlain || target.clients != plan::Transport::kPlain;
}

std::string url_of(const std::string& ns, const std::string& cluster, const std::string& member,
                   const plan::Journal& journal) {
  return plan::peer_url(ns, cluster, member, journal.target.bootstrap.cluster_domain, is_tls(journal.target.peers));
}

// As the cluster lists them: it may have been added by another URL than it would be now.
std::vector<std::string> known_urls(const std::string& ns, const std::string& cluster, const std::string& member,
                                    const plan::Journal& journal, const PodSettings& settings) {
  const auto listed = settings.listed_urls.find(member);
  if (listed != settings.listed_urls.end()) return listed->second;
  return {url_of(ns, cluster, member, journal)};
}

std::string initial_cluster(const std::string& ns, const std::string& cluster, const plan::Journal& journal,
                            const PodSettings& settings) {
  std::string text;
  for (const plan::JournalMember& m : journal.members) {
    for (const std::string& url : known_urls(ns, cluster, m.name, journal, settings)) {
      text += (text.empty() ? "" : ",") + m.name + "=" + url;
    }
  }
  return text;
}

Json port(const char* name, int number) {
  return {{"name", name}, {"port", number}, {"targetPort", number}, {"protocol", "TCP"}};
}

Json container_port(const char* name, int number) {
  return {{"name", name}, {"containerPort", number}, {"protocol", "TCP"}};
}

Json probe(const char* path, int period_seconds, int failures) {
  return {{"httpGet", {{"path", path}, {"port", kMetricsPort}, {"scheme", "HTTP"}}},
          {"periodSeconds", period_seconds},
          {"timeoutSeconds", 3},
          {"failureThreshold", failures}};
}

// An IPv6 wildcard takes connections of both families, but needs a node that has IPv6.
std::string listen_url(bool ipv6, int port, plan::Transport protocol = plan::Transport::kPlain) {
  const std::string address = std::string(ipv6 ? "[::]" : "0.0.0.0") + ":" + std::to_string(port);
  if (protocol == plan::Transport::kBoth) return "https://" + address + ",http://" + address;
  return (is_tls(protocol) ? "https://" : "http://") + address;
}

// How it finds the other members. They look for each other by the mode of spec.bootstrap until they are one cluster.
// Then they are known: who has not run by then is given the list, and the token that its ID is made from.
std::vector<std::string> member_arguments(const std::string& ns, const std::string& cluster,
                                          const plan::Journal& journal, const PodSettings& settings) {
  const plan::Bootstrap& bootstrap = journal.target.bootstrap;
  const bool meets = settings.state == plan::StartState::kNew && !settings.formed;
  const std::string token =
      bootstrap.mode == plan::BootstrapMode::kDiscovery ? plan::registry_token(journal) : journal.token;
  // By default a server that finds the cluster full becomes a proxy, and its pod would look like a member's.
  if (meets && plan::is_discovery_url(token)) return {"--discovery=" + token, "--discovery-fallback=exit"};
  if (meets && bootstrap.mode == plan::BootstrapMode::kDiscovery) {
    return {"--discovery-token=" + token,
            "--discovery-endpoints=" + join(registry_endpoints({ns, cluster}, journal), ",")};
  }
  if (meets && bootstrap.mode == plan::BootstrapMode::kDnsSrv) {
    const std::string own = plan::peer_service_name(cluster) + "." + ns + ".svc." + bootstrap.cluster_domain;
    std::vector<std::string> arguments = {
        "--discovery-srv=" + (bootstrap.domain.empty() ? own : bootstrap.domain),
        "--fairlead-discovery-srv-size=" + std::to_string(journal.members.size()),
        "--initial-cluster-token=" + token};
    if (!bootstrap.service_name.empty()) arguments.push_back("--discovery-srv-name=" + bootstrap.service_name);
    return arguments;
  }
  return {"--initial-cluster=" + initial_cluster(ns, cluster, journal, settings), "--initial-cluster-token=" + token};
}

// Any certificate of the cluster's own authorities is a client's. A member's must also have its name: an authority may
// sign for others too.
std::vector<std::string> tls_arguments(const std::string& ns, const std::string& cluster, const plan::Target& target) {
  const std::string certificate = std::string(kCertificatesPath) + "/tls.crt",
                    key = std::string(kCertificatesPath) + "/tls.key",
                    authorities = std::string(kCertificatesPath) + "/ca.crt";
  std::vector<std::string> arguments;
  if (target.clients != plan::Transport::kPlain) {
    arguments = {"--cert-file=" + certificate, "--key-file=" + key, "--trusted-ca-file=" + authorities,
                 "--client-cert-auth"};
  }
  if (target.peers != plan::Transport::kPlain) {
    arguments.insert(
        arguments.end(),
        {"--peer-cert-file=" + certificate, "--peer-key-file=" + key, "--peer-trusted-ca-file=" + authorities,
         "--peer-client-cert-auth", "--peer-cert-allowed-hostname=" + plan::host_name(ns, cluster, "member"),
         // The certificate is every member's, and a pod's address has no name that leads back to it for sure.
         "--peer-skip-client-san-verification"});
  }
  return arguments;
}

Json start_arguments(const std::string& ns, const std::string& cluster, const std::string& name,
                     const plan::Journal& journal, const PodSettings& settings) {
  Json arguments = {"--name=" + name,
                    "--initial-advertise-peer-urls=" + join(known_urls(ns, cluster, name, journal, settings), ",")};
  for (std::string& argument : member_arguments(ns, cluster, journal, settings)) {
    arguments.push_back(std::move(argument));
  }
  arguments.push_back("--listen-metrics-urls=" + listen_url(settings.ipv6, kMetricsPort));
  const plan::Target& target = journal.target;
  for (std::string& argument : tls_arguments(ns, cluster, target)) arguments.push_back(std::move(argument));
  if (target.quota_bytes != 0) arguments.push_back("--quota-backend-bytes=" + std::to_string(target.quota_bytes));
  if (const std::string& compaction = target.auto_compaction; !compaction.empty()) {
    arguments.push_back(std::string("--auto-compaction-mode=") +
                        (compaction.starts_with("Revision") ? "revision" : "periodic"));
    std::string retention = compaction.substr(compaction.find(' ') + 1);
    // The server's flag has etcd's syntax, which lacks days.
    if (const auto nanos = parse_duration_with_days(retention); nanos && retention.ends_with('d'))
      retention = format_short_duration(*nanos);
    arguments.push_back("--auto-compaction-retention=" + retention);
  }
  return arguments;
}

// What the image sets for people who run it by hand, set again: a flag would contradict the image's variable.
Json variables(const std::string& ns, const std::string& cluster, const std::string& name, const plan::Target& target,
               bool ipv6) {
  const std::string state = std::string("metadata.annotations['") + kAnnotationState + "']";
  Json list = Json::array(
      {{{"name", "ETCD_DATA_DIR"}, {"value", "/var/lib/fairlead/data"}},
       {{"name", kListenClients}, {"value", listen_url(ipv6, kClientPort, target.clients)}},
       {{"name", "ETCD_ADVERTISE_CLIENT_URLS"}, {"value", client_url(ns, cluster, name, is_tls(target.clients))}},
       {{"name", kListenPeers}, {"value", listen_url(ipv6, kPeerPort, target.peers)}},
       {{"name", "ETCD_METRICS"}, {"value", "extensive"}},
       {{"name", "ETCD_FAIRLEAD_TERMINATION_LOG"}, {"value", "/dev/termination-log"}},
       {{"name", "ETCD_INITIAL_CLUSTER_STATE"},
        {"valueFrom", {{"fieldRef", {{"apiVersion", "v1"}, {"fieldPath", state}}}}}}});
  if (target.clients == plan::Transport::kPlain) return list;
  // For etcdctl in the container.
  const std::string folder = std::string(kCertificatesPath) + "/";
  for (const auto& [variable, value] :
       {std::pair{"ETCDCTL_ENDPOINTS", client_url(ns, cluster, name, true)},
        std::pair{"ETCDCTL_CACERT", folder + "ca.crt"}, std::pair{"ETCDCTL_CERT", folder + "tls.crt"},
        std::pair{"ETCDCTL_KEY", folder + "tls.key"}}) {
    list.push_back({{"name", variable}, {"value", value}});
  }
  return list;
}

Json certificates_mount() { return {{"name", "certificates"}, {"mountPath", kCertificatesPath}, {"readOnly", true}}; }
Json certificates_volume(const std::string& cluster) {
  constexpr int kReadByGroup = 0440;
  return {{"name", "certificates"},
          {"secret", {{"secretName", plan::certificates_name(cluster)}, {"defaultMode", kReadByGroup}}}};
}

Json volume_mounts() { return Json::array({{{"name", "data"}, {"mountPath", kVolumePath}}}); }

// Revisions jump, so that clients that remember later ones list anew.
Json restorer(const std::string& ns, const std::string& cluster, const std::string& name,
              const plan::Journal& journal) {
  std::vector<std::string> command = first_member_arguments({ns, cluster}, name, journal, journal.token);
  command.insert(command.begin(), {"fairleadctl", "snapshot", "restore", "/survivor/data"});
  command.insert(command.end(), {"--bump-revision=" + std::to_string(plan::kRecoveryBump), "--mark-compacted"});
  return {{"name", "restore"},
          {"image", journal.target.image},
          {"imagePullPolicy", "IfNotPresent"},
          {"command", command},
          {"terminationMessagePolicy", "FallbackToLogsOnError"},
          {"securityContext", locked_down()},
          {"volumeMounts", Json::array({{{"name", "data"}, {"mountPath", kVolumePath}},
                                        {{"name", "survivor"}, {"mountPath", "/survivor"}}})}};
}

Json volume(const char* name, const std::string& member) {
  return {{"name", name}, {"persistentVolumeClaim", {{"claimName", plan::volume_name(member)}}}};
}

// Mounts an annotation as a file, which the kubelet updates while the pod runs. Returns the file's path.
std::string mount_annotation(Json& pod, const char* annotation, const std::string& volume, const std::string& name) {
  const std::string folder = "/etc/fairlead/" + volume;
  const std::string field = std::string("metadata.annotations['") + annotation + "']";
  const Json file = {{"path", name}, {"fieldRef", {{"apiVersion", "v1"}, {"fieldPath", field}}}};
  pod["spec"]["volumes"].push_back({{"name", volume}, {"downwardAPI", {{"items", Json::array({file})}}}});
  pod["spec"]["containers"][0]["volumeMounts"].push_back({{"name", volume}, {"mountPath", folder}, {"readOnly", true}});
  return folder + "/" + name;
}

// An image that lacks the flag only logs a warning about the variable.
void add_closed_gate(Json& pod) {
  pod["metadata"]["annotations"][kAnnotationGate] = "closed";
  const std::string path = mount_annotation(pod, kAnnotationGate, "gate", "state");
  pod["spec"]["containers"][0]["env"].push_back({{"name", "ETCD_FAIRLEAD_PRIMARY_GATE_FILE"}, {"value", path}});
}

// These are flags, so that an image that lacks them stops the rollout instead of ignoring them.
void add_limits_and_audit(Json& pod, const plan::Target& target, const std::string& limits) {
  std::vector<std::string> flags;
  if (target.has_limits) {
    pod["metadata"]["annotations"][kAnnotationLimits] = limits;
    flags.push_back("--fairlead-limits-file=" + mount_annotation(pod, kAnnotationLimits, "limits", "limits.yaml"));
  }
  if (!target.audit.empty()) {
    const Json audit = crd::json_of(target.audit);
    if (audit.value("output", "File") == "Stdout") {
      flags.emplace_back("--fairlead-audit-log=/dev/stdout");  // Release 0.3 would take "-" for the name of a file.
    } else {
      flags.push_back(std::string("--fairlead-audit-log=") + kVolumePath + "/audit/audit.log");
      flags.push_back("--fairlead-audit-log-size=" + audit.value("size", "64Mi") + "B");
    }
    if (audit.contains("events"))
      flags.push_back("--fairlead-audit-log-events=" + join(audit["events"].get<std::vector<std::string>>(), ","));
    if (audit.value("strict", false)) flags.emplace_back("--fairlead-audit-log-strict");
  }
  for (std::string& flag : flags) pod["spec"]["containers"][0]["args"].push_back(std::move(flag));
}

Json anti_affinity(const Json& cluster) {
  const Json term = {{"topologyKey", "kubernetes.io/hostname"},
                     {"labelSelector", {{"matchLabels", {{kLabelCluster, kube::name_of(cluster)}}}}}};
  return {{"podAntiAffinity",
           {{"preferredDuringSchedulingIgnoredDuringExecution",
             Json::array({{{"weight", 100}, {"podAffinityTerm", term}}})}}}};
}

Json server_container(const Json& cluster, const std::string& name, const plan::Journal& journal,
                      const PodSettings& settings) {
  const std::string ns = kube::namespace_of(cluster), cluster_name = kube::name_of(cluster);
  Json container = {{"name", "fairlead"},
                    {"image", journal.target.image},
                    {"imagePullPolicy", "IfNotPresent"},
                    {"args", start_arguments(ns, cluster_name, name, journal, settings)},
                    {"env", variables(ns, cluster_name, name, journal.target, settings.ipv6)},
                    {"terminationMessagePolicy", "FallbackToLogsOnError"},  // why it ended reaches the status
                    {"ports", Json::array({container_port("client", kClientPort), container_port("peer", kPeerPort),
                                           container_port("metrics", kMetricsPort)})},
                    {"readinessProbe", probe("/readyz", 1, 3)},
                    // A member that waits for its peers is alive: liveness asks for the process, not for a
                    // quorum.
                    {"livenessProbe", probe("/livez", 5, 6)},
                    {"startupProbe", probe("/livez", 1, 600)},  // recovery of a large store takes its time
                    {"securityContext", locked_down()},
                    {"volumeMounts", volume_mounts()}};
  if (needs_certificates(journal.target)) container["volumeMounts"].push_back(certificates_mount());
  if (!journal.target.resources.empty()) container["resources"] = crd::json_of(journal.target.resources);
  order_search_domains({ns, cluster_name}, settings.cluster_domain, container);
  return container;
}

Json service(const Json& cluster, const std::string& name) {
  Json s = owned(object("v1", "Service", cluster, name), cluster);
  s["spec"]["selector"] = {{kLabelCluster, kube::name_of(cluster)}, {kLabelClusterUid, cluster_uid_of(s)}};
  return s;
}

// What we have set before and do not want any more: the API server knows whose each field is.
bool has_remains(const Json& live, const Json& wanted) {
  for (const Json& entry : kube::at(live, {"metadata", "managedFields"})) {
    if (kube::string_at(entry, {"manager"}) != kFieldManager) continue;
    const Json& fields = kube::at(entry, {"fieldsV1"});
    if (!kube::at(fields, {"f:spec", "f:type"}).is_null() && kube::at(wanted, {"spec", "type"}).is_null()) return true;
    for (const auto& [field, owned] : kube::at(fields, {"f:metadata", "f:annotations"}).items()) {
      const bool is_name = field.starts_with("f:");
      if (is_name && kube::at(wanted, {"metadata", "annotations", field.substr(2)}).is_null()) return true;
    }
  }
  return false;
}

}  // namespace

std::string cluster_selector(const std::string& cluster) { return std::string(kLabelCluster) + "=" + cluster; }

std::string cluster_uid_of(const Json& object) {
  return kube::string_at(object, {"metadata", "labels", kLabelClusterUid});
}

const std::string& founding_uid(const crd::Cluster& cluster) {
  return cluster.status.journal.founding_uid.empty() ? cluster.meta.uid : cluster.status.journal.founding_uid;
}

// Resolvers stop at a search domain that makes the name too long, and Kubernetes lists the longest one first.
void order_search_domains(const kube::ObjectKey& cluster, const std::string& domain, Json& container) {
  constexpr size_t kDnsNameMax = 253;
  const std::string longest = cluster.ns + ".svc." + domain;
  if (plan::host_name(cluster.ns, cluster.name, cluster.name + "-xxxxx").size() + 1 + longest.size() <= kDnsNameMax)
    return;
  container["env"].push_back({{"name", "LOCALDOMAIN"}, {"value", domain + " svc." + domain + " " + longest}});
}

Json own_object(const std::string& api_version, const std::string& kind, const Json& cluster, const std::string& name) {
  return owned(object(api_version, kind, cluster, name), cluster);
}

std::string client_url(const std::string& ns, const std::string& cluster, const std::string& member, bool tls) {
  return (tls ? "https://" : "http://") + plan::host_name(ns, cluster, member) + ":" + std::to_string(kClientPort);
}

Json restricted_pod_spec(const plan::Target& target) {
  return {{"automountServiceAccountToken", false},
          {"enableServiceLinks", false},
          {"securityContext", pod_security_context(crd::json_of(target.pods))}};
}

Json locked_down() {
  return {{"allowPrivilegeEscalation", false}, {"readOnlyRootFilesystem", true}, {"capabilities", {{"drop", {"ALL"}}}}};
}

// Host-path volumes belong to root and ignore fsGroup. Only with spec.storage.fixPermissions, and
// outside what the "restricted" pod security standard allows.
Json permission_fixer(const plan::Target& target, const char* volume, const std::string& path) {
  const Json ids = pod_security_context(crd::json_of(target.pods));
  const std::string owner =
      ids.value("runAsUser", Json(kServerUid)).dump() + ":" + ids.value("runAsGroup", Json(kServerUid)).dump();
  return {{"name", "fix-permissions"},
          {"image", target.image},
          {"imagePullPolicy", "IfNotPresent"},
          {"command", {"/bin/chown", owner, path}},
          {"securityContext",
           {{"runAsUser", 0},
            {"runAsNonRoot", false},
            {"allowPrivilegeEscalation", false},
            {"readOnlyRootFilesystem", true},
            {"capabilities", {{"drop", {"ALL"}}, {"add", {"CHOWN"}}}}}},
          {"volumeMounts", Json::array({{{"name", volume}, {"mountPath", path}}})}};
}

bool needs_amd64(std::string_view image, std::string_view running_version) {
  return image.find(":0.1.0") != std::string_view::npos || running_version == "0.1.0";
}

// Which nodes it may run on: as the spec says, and where it says nothing, on different nodes and in different zones if
// possible.
void set_scheduling(const Json& cluster, const Json& wanted, bool amd64_only, Json& pod_spec) {
  const Json own = {{"matchLabels", {{kLabelCluster, kube::name_of(cluster)}}}};
  if (amd64_only) pod_spec["nodeSelector"] = {{"kubernetes.io/arch", "amd64"}};
  pod_spec["affinity"] = anti_affinity(cluster);
  pod_spec["topologySpreadConstraints"] = Json::array({{{"maxSkew", 1},
                                                        {"topologyKey", "topology.kubernetes.io/zone"},
                                                        {"whenUnsatisfiable", "ScheduleAnyway"},
                                                        {"labelSelector", own}}});
  for (const auto& [field, value] : wanted.items()) {
    if (field == "nodeSelector") {
      pod_spec[field].merge_patch(value);
    } else {
      pod_spec[field] = value;
    }
  }
}

std::vector<std::string> first_member_arguments(const kube::ObjectKey& cluster, const std::string& name,
                                                const plan::Journal& journal, const std::string& token) {
  const std::string url = url_of(cluster.ns, cluster.name, name, journal);
  return {std::string("--data-dir=") + kVolumePath + "/data",
          "--skip-existing",
          "--name=" + name,
          "--initial-cluster=" + name + "=" + url,
          "--initial-advertise-peer-urls=" + url,
          "--initial-cluster-token=" + token};
}

Json member_object(const Json& cluster, const std::string& name) {
  Json m = owned(object(std::string(crd::kApiVersion), std::string(crd::kMemberKind), cluster, name), cluster);
  m["metadata"]["finalizers"] = Json::array({crd::kMemberFinalizer});
  m["spec"] = crd::to_json(crd::MemberSpec{kube::name_of(cluster), plan::volume_name(name)});
  return m;
}

Json volume_object(const Json& cluster, const std::string& member, const std::string& member_uid,
                   const plan::Target& target) {
  Json v = object("v1", "PersistentVolumeClaim", cluster, plan::volume_name(member));
  v["metadata"]["labels"][kLabelMember] = member;
  v["metadata"]["labels"][kLabelMemberUid] = member_uid;
  v["metadata"]["labels"][kLabelVoters] = std::to_string(plan::VolumeLabels::kNoData);
  v["metadata"]["labels"].erase(kLabelInstance);
  const std::string size = crd::format_quantity(target.storage_size_bytes);
  v["metadata"]["annotations"] = {{kAnnotationSize, size}, {kAnnotationClass, target.storage_class}};
  v["spec"] = {{"accessModes", {"ReadWriteOnce"}}, {"resources", {{"requests", {{"storage", size}}}}}};
  if (!target.storage_class.empty()) v["spec"]["storageClassName"] = target.storage_class;
  return v;
}

Json pod_marks(plan::StartState state, bool voter, const std::string& certificates) {
  Json marks = {{"labels", {{kLabelVoter, voter ? "true" : "false"}}},
                {"annotations", {{kAnnotationState, state == plan::StartState::kNew ? "new" : "existing"}}}};
  if (!certificates.empty()) marks["annotations"][kAnnotationCertificates] = certificates;
  return marks;
}

Protocols protocols_of(const Json& pod) {
  using enum plan::Transport;
  Protocols found{kPlain, kPlain};
  for (const Json& container : kube::at(pod, {"spec", "containers"})) {
    for (const Json& one : kube::at(container, {"env"})) {
      const std::string name = kube::string_at(one, {"name"}), urls = kube::string_at(one, {"value"});
      if (name != kListenPeers && name != kListenClients) continue;
      const bool http = urls.find("http://") != std::string::npos, https = urls.find("https://") != std::string::npos;
      (name == kListenPeers ? found.peers : found.clients) = !https ? kPlain : http ? kBoth : kTls;
    }
  }
  return found;
}

Json pod_object(const Json& cluster, const Json& member, const plan::Journal& recorded, const PodSettings& settings) {
  const std::string name = kube::name_of(member);
  Json p = owned(object("v1", "Pod", cluster, name), member);
  p["metadata"].merge_patch(pod_marks(settings.state, settings.voter, settings.certificates));
  p["metadata"]["labels"][kLabelMember] = name;
  plan::Journal journal = recorded;
  const plan::Target& target = journal.target = plan::next_pod_target(recorded, name);
  p["metadata"]["annotations"][kAnnotationImage] = target.image;
  p["metadata"]["annotations"][kAnnotationTemplate] = plan::template_id(target);
  Json& spec = p["spec"];
  spec = {{"hostname", name},
          {"subdomain", plan::peer_service_name(kube::name_of(cluster))},
          {"restartPolicy", "Always"},
          {"terminationGracePeriodSeconds", kTerminationGraceSeconds},
          {"containers", Json::array({server_container(cluster, name, journal, settings)})},
          {"volumes", Json::array({volume("data", name)})}};
  spec.update(restricted_pod_spec(journal.target));
  if (needs_certificates(journal.target)) spec["volumes"].push_back(certificates_volume(kube::name_of(cluster)));
  const bool amd64_only = needs_amd64(target.image, kube::string_at(cluster, {"status", "fairleadVersion"}));
  set_scheduling(cluster, crd::json_of(target.scheduling), amd64_only, spec);
  for (const std::string& secret : settings.pull_secrets) spec["imagePullSecrets"].push_back({{"name", secret}});
  if (journal.target.fix_permissions) {
    spec["initContainers"].push_back(permission_fixer(journal.target, "data", kVolumePath));
  }
  if (!settings.survivor.empty()) {
    spec["initContainers"].push_back(
        restorer(kube::namespace_of(cluster), kube::name_of(cluster), name, journal));
    spec["volumes"].push_back(volume("survivor", settings.survivor));
  }
  if (journal.gate != plan::Gate::kOpen) add_closed_gate(p);
  add_limits_and_audit(p, target, settings.limits);
  apply_pod_settings(crd::json_of(journal.target.pods), p);
  // The autoscaler does not know this pod's controller. It still respects the disruption budget.
  p["metadata"]["annotations"].emplace("cluster-autoscaler.kubernetes.io/safe-to-evict", "true");
  return p;
}

Json peer_service_object(const Json& cluster, const plan::Target& target) {
  Json s = service(cluster, plan::peer_service_name(kube::name_of(cluster)));
  if (const Json& ids = kube::at(cluster, {"status", "intent", "restoreIDs"}); !ids.empty())
    s["metadata"]["annotations"][kAnnotationRestoreIds] = join(ids.get<std::vector<std::string>>(), ",");
  s["spec"]["clusterIP"] = "None";
  s["spec"]["publishNotReadyAddresses"] = !PLANTED(kOperatorReadyPeersOnly);
  // etcd's names for DNS discovery.
  s["spec"]["ports"] = Json::array({port(is_tls(target.peers) ? "etcd-server-ssl" : "etcd-server", kPeerPort),
                                    port(is_tls(target.clients) ? "etcd-client-ssl" : "etcd-client", kClientPort),
                                    port("metrics", kMetricsPort)});
  return s;
}

Json client_service_object(const Json& cluster, const crd::ClientService& wanted) {
  Json s = service(cluster, plan::client_service_name(kube::name_of(cluster)));
  if (!wanted.type.empty()) s["spec"]["type"] = wanted.type;
  if (!wanted.annotations.empty()) s["metadata"]["annotations"].update(wanted.annotations);
  s["spec"]["ports"] = Json::array({port("client", kClientPort)});
  return s;
}

Json budget_object(const Json& cluster, int min_available) {
  Json b =
      owned(object("policy/v1", "PodDisruptionBudget", cluster, plan::budget_name(kube::name_of(cluster))), cluster);
  b["spec"] = {{"minAvailable", min_available},
               {"selector", {{"matchLabels", {{kLabelCluster, kube::name_of(cluster)}, {kLabelVoter, "true"}}}}}};
  return b;
}

// As this cluster's members are made, with the least that a volume can be.
Json registry_object(const Json& cluster, const std::string& name, const crd::Cluster& parsed) {
  crd::ClusterSpec spec;
  spec.target.replicas = 1;
  spec.target.image = parsed.status.journal.target.image;
  spec.target.resources = parsed.spec.target.resources;
  spec.target.storage_class = parsed.spec.target.storage_class;
  spec.target.fix_permissions = parsed.spec.target.fix_permissions;
  spec.target.pods = parsed.spec.target.pods;
  spec.target.scheduling = parsed.spec.target.scheduling;
  Json r = owned(object(std::string(crd::kApiVersion), std::string(crd::kClusterKind), cluster, name), cluster);
  r["spec"] = crd::to_json(spec);
  return r;
}

std::vector<std::string> registry_endpoints(const kube::ObjectKey& cluster, const plan::Journal& journal) {
  const std::vector<std::string>& given = journal.target.bootstrap.endpoints;
  if (!given.empty()) return given;
  const std::string service = plan::client_service_name(plan::registry_name(cluster.name));
  return {"http://" + service + "." + cluster.ns + ".svc:" + std::to_string(kClientPort)};
}

bool as_wanted(const Json& live, const Json& wanted) {
  const Json& annotations = kube::at(wanted, {"metadata", "annotations"});  // others have theirs too
  return holds(kube::at(live, {"spec"}), kube::at(wanted, {"spec"})) &&
         holds(kube::at(live, {"metadata", "labels"}), kube::at(wanted, {"metadata", "labels"})) &&
         (annotations.is_null() || holds(kube::at(live, {"metadata", "annotations"}), annotations)) &&
         !has_remains(live, wanted);
}

bool holds(const Json& live, const Json& wanted) {
  if (wanted.is_object()) {
    if (!live.is_object()) return false;
    for (const auto& [key, value] : wanted.items()) {
      const auto it = live.find(key);
      if (it == live.end() || !holds(*it, value)) return false;
    }
    return true;
  }
  if (wanted.is_array()) {
    if (!live.is_array()) return false;
    for (const Json& element : wanted) {
      if (std::none_of(live.begin(), live.end(), [&](const Json& l) { return holds(l, element); })) return false;
    }
    return true;
  }
  return live == wanted;
}

}  // namespace fairlead::ops
