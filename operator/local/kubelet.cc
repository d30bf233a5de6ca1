#include "operator/local/kubelet.h"

#include <set>

namespace fairlead::local {
namespace {

using kube::gvr::kPods;

// No leader election: the process of a deleted pod is gone before the next one starts.
Json operator_pod() {
  Json pod = Json::parse(R"json({
    "apiVersion": "v1", "kind": "Pod",
    "metadata": {"labels": {"app.kubernetes.io/name": "fairlead-operator"}},
    "spec": {"containers": [{
      "name": "operator", "image": "localhost/fairlead-operator:dev",
      "command": ["fairlead-operator", "--leader-elect=false", "--cluster-domain=cluster.local",
                  "--metrics-address=$(POD_IP):2381"],
      "env": [{"name": "POD_IP", "valueFrom": {"fieldRef": {"fieldPath": "status.podIP"}}}],
      "terminationMessagePolicy": "FallbackToLogsOnError",
      "readinessProbe": {"httpGet": {"path": "/readyz", "port": 2381}},
      "livenessProbe": {"httpGet": {"path": "/healthz", "port": 2381}}}]}})json");
  pod["metadata"]["namespace"] = kOperatorPod.ns;
  pod["metadata"]["name"] = kOperatorPod.name;
  pod["spec"]["nodeName"] = kNodeName;
  return pod;
}

}  // namespace

Kubelet::Kubelet(apisim::Server& server, const Node& node) : server_(server), api_(server, "kubelet"), node_(node) {
  ensure_operator_pod();
}

void Kubelet::ensure_operator_pod() {
  if (server_.find(kPods, kOperatorPod)) return;
  server_.create_namespace(kOperatorPod.ns);
  if (const Result<Json> pod = api_.create(kPods, operator_pod()); pod.is_ok()) operator_uid_ = kube::uid_of(*pod);
}

void Kubelet::admit() {
  ensure_operator_pod();
  std::set<std::string> present;
  for (const ObjectPtr& object : server_.all(kPods)) {
    if (string_at(*object, {"spec", "nodeName"}) != kNodeName) continue;
    const std::string uid = kube::uid_of(*object);
    present.insert(uid);
    if (pods_.contains(uid)) continue;
    const auto added = pods_.try_emplace(uid, Sandbox{server_, node_, object, allocate_ip(), uid == operator_uid_});
    report_status(*object, added.first->second);
  }
  std::erase_if(pods_, [&](const auto& entry) { return !present.contains(entry.first); });
}

void Kubelet::step() {
  for (const ObjectPtr& object : server_.all(kPods)) {
    const auto found = pods_.find(kube::uid_of(*object));
    if (found == pods_.end()) continue;
    Pod& pod = found->second;
    pod.step(object);
    if (!has_terminated(*object)) report_status(*object, pod);
    if (!pod.may_be_removed()) continue;
    kube::DeleteOptions at_once;
    at_once.uid = found->first;
    at_once.grace_period_seconds = 0;
    (void)api_.remove(kPods, kube::key_of(*object), at_once);  // fails if it is gone already
  }
}

void Kubelet::report_status(const Json& object, const Pod& pod) {
  Json status = pod.status();
  if (status == at(object, {"status"})) return;
  Json changed = object;
  changed["status"] = std::move(status);
  (void)api_.replace(kPods, std::move(changed), {"kubelet", "status"});  // after a conflict the next step tries again
}

// Addresses are assigned round-robin, so that a connection meant for a deleted pod does not reach another one.
std::string Kubelet::allocate_ip() {
  constexpr uint32_t kPerByte = 254;
  CHECK(pods_.size() < kPerByte * kPerByte, "the node has more pods than addresses");
  while (true) {
    const uint32_t n = next_ip_++;
    std::string ip =
        node_.network + std::to_string(1 + n / kPerByte % kPerByte) + "." + std::to_string(1 + n % kPerByte);
    if (std::none_of(pods_.begin(), pods_.end(), [&](const auto& entry) { return entry.second.ip() == ip; })) return ip;
  }
}

}  // namespace fairlead::local
