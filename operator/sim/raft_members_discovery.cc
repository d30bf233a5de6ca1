// Simulates discovery of the initial members through the SRV records of a headless Service, v3 discovery, or a v2
// discovery URL. The URL is modeled as a v3 token.
#include <algorithm>

#include "operator/controller/objects.h"
#include "operator/controller/results.h"
#include "operator/plan/discovery_url.h"
#include "operator/plan/plan.h"
#include "operator/sim/raft_members_container.h"

namespace fairlead::apisim {
namespace {

using kube::string_at;

constexpr const char* kPeerPort = ":2380";

}  // namespace

Result<MemberSettings> RaftMembers::discover(const Container& container) {
  if (!container.settings.is_new) {
    return failed_precondition("discovery URL should not be set when joining existing initial cluster");
  }
  return container.settings.discovery_srv.empty() ? discover_by_token(container) : discover_by_srv(container);
}

// A pod has a record as soon as it has an address, ready or not.
Result<MemberSettings> RaftMembers::discover_by_srv(const Container& container) const {
  MemberSettings out = container.settings;
  const std::string& domain = out.discovery_srv;
  const std::string service = domain.substr(0, domain.find('.'));
  const std::string scheme = out.peers.http ? "http://" : "https://";
  size_t others = 0;
  for (const ObjectPtr& pod : server_.all(kube::gvr::kPods, container.pod.ns)) {
    if (string_at(*pod, {"spec", "subdomain"}) != service || string_at(*pod, {"status", "podIP"}).empty()) continue;
    const std::string host = string_at(*pod, {"spec", "hostname"});
    const std::string name = kube::name_of(*pod) == container.pod.name ? out.name : std::to_string(others++);
    out.initial_cluster[name] = {scheme + host + "." + domain + kPeerPort};
  }
  if (out.initial_cluster.size() != out.discovery_srv_size || !out.initial_cluster.contains(out.name)) {
    return unavailable("SRV records name other members than expected");
  }
  return out;
}

Result<MemberSettings> RaftMembers::discover_by_token(const Container& container) {
  MemberSettings out = container.settings;
  Registry& registry = registries_[out.discovery_token];
  if (registry.size == 0) return not_found("discovery: size key not found");
  const std::pair<std::string, std::string> self{out.name, out.peer_urls.at(0)};
  if (std::find(registry.members.begin(), registry.members.end(), self) == registry.members.end()) {
    registry.members.push_back(self);
  }
  const size_t size = static_cast<size_t>(registry.size);
  if (registry.members.size() < size) return unavailable("waiting for peers from discovery service");
  for (size_t i = 0; i < size; ++i) out.initial_cluster[registry.members[i].first] = {registry.members[i].second};
  if (!out.initial_cluster.contains(out.name)) return failed_precondition("discovery: cluster is full");
  out.token = out.discovery_token;
  return out;
}

// An endpoint such as "http://demo-discovery-client.ns.svc:2379" is a Service. Others are external.
bool RaftMembers::is_discovery_available(const std::vector<std::string>& endpoints) const {
  for (const ObjectPtr& cluster : server_.all(ops::gvr::kClusters)) {
    const ObjectKey key = kube::key_of(*cluster);
    const std::string service = plan::client_service_name(key.name);
    if (endpoints.at(0).find("//" + service + "." + key.ns + ".svc:") == std::string::npos) continue;
    if (server_.find(kube::gvr::kServices, {key.ns, service}) == nullptr) return false;
    const std::vector<ObjectPtr> pods = server_.all(kube::gvr::kPods, key.ns);
    return std::any_of(pods.begin(), pods.end(), [&](const ObjectPtr& pod) {
      return kube::labels_of(*pod)[ops::kLabelCluster] == key.name && ops::is_condition_true(*pod, "Ready");
    });
  }
  return endpoints.at(0).find(".svc:") == std::string::npos;
}

Result<int> RaftMembers::discovery_url_size(const std::string& url, const std::vector<std::string>& names) {
  const Registry& registry = registries_[url];
  for (size_t i = 0; i < std::min(registry.members.size(), static_cast<size_t>(registry.size)); ++i) {
    if (std::find(names.begin(), names.end(), registry.members[i].first) == names.end()) {
      return failed_precondition(plan::kOthersRegistered);
    }
  }
  return registry.size;
}

Result<int> RaftMembers::registry_size(const std::vector<std::string>& endpoints, const std::string& token) {
  if (!is_discovery_available(endpoints)) return unavailable("connection refused");
  return registries_[token].size;
}

Status RaftMembers::prepare_registry(const std::vector<std::string>& endpoints, const std::string& token, int size) {
  return run_with_faults([&]() -> Result<member::Changed> {
           if (!is_discovery_available(endpoints)) return unavailable("connection refused");
           if (int& known = registries_[token].size; known == 0) known = size;
           return member::Changed{};
         })
      .status();
}

}  // namespace fairlead::apisim
