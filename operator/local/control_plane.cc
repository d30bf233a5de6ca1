#include "operator/local/control_plane.h"

#include <unistd.h>

#include "operator/apiserver/cel.h"
#include "operator/apiserver/job_controller.h"

namespace fairlead::local {
namespace {

using kube::gvr::kPersistentVolumeClaims;
using kube::gvr::kPods;

const kube::WriteOptions kWriteSpec{"kube-controller-manager", ""}, kWriteStatus{"kube-controller-manager", "status"};

Json machine_capacity() {
  return {{"cpu", std::to_string(::sysconf(_SC_NPROCESSORS_ONLN))},
          {"memory", std::to_string(::sysconf(_SC_PHYS_PAGES) * ::sysconf(_SC_PAGESIZE))},
          {"pods", std::to_string(kPodsMax)}};
}

double quantity_of(const Json& value) {
  const Result<double> number = apisim::parse_quantity(text_of(value));
  return number.is_ok() ? *number : 0;
}

bool is_bound(const Json& pod) { return !string_at(pod, {"spec", "nodeName"}).empty(); }
bool occupies_node(const ObjectPtr& pod) { return is_bound(*pod) && !has_terminated(*pod); }

std::set<kube::ObjectKey> claims_of(const Json& pod) {
  std::set<kube::ObjectKey> keys;
  for (const Json& volume : at(pod, {"spec", "volumes"})) {
    const std::string name = string_at(volume, {"persistentVolumeClaim", "claimName"});
    if (!name.empty()) keys.insert({kube::namespace_of(pod), name});
  }
  return keys;
}

}  // namespace

ControlPlane::ControlPlane(apisim::Server& server, const Node& node)
    : server_(server), api_(server, "kube-controller-manager"), node_(node), capacity_(machine_capacity()) {
  Json object = {{"apiVersion", "v1"}, {"kind", "Node"}, {"metadata", {{"name", kNodeName}}}};
  object["status"]["capacity"] = capacity_;
  object["status"]["conditions"][0] = {{"type", "Ready"}, {"status", "True"}};
  CHECK(api_.create(kube::gvr::kNodes, object).is_ok() &&
        api_.replace(kube::gvr::kNodes, object, kWriteStatus).is_ok());
}

void ControlPlane::step() {
  sync_claims();
  schedule_pods();
  expire_events();
  server_.collect_garbage();
  apisim::run_jobs(server_);
}

void ControlPlane::sync_claims() {
  std::set<kube::ObjectKey> used;
  for (const ObjectPtr& pod : server_.all(kPods)) {
    if (occupies_node(pod)) used.merge(claims_of(*pod));
  }
  std::set<std::string> present;
  for (const ObjectPtr& claim : server_.all(kPersistentVolumeClaims)) {
    present.insert(kube::uid_of(*claim));
    if (kube::is_terminating(*claim)) {
      if (!used.contains(kube::key_of(*claim))) release(*claim);
    } else if (at(*claim, {"status", "capacity"}) != at(*claim, {"spec", "resources", "requests"})) {
      provision(*claim);
    }
  }
  for (const std::string& uid : volumes_) {
    if (!present.contains(uid)) remove_tree(node_.volume_dir(uid));
  }
  volumes_ = std::move(present);
}

// Also expands volumes, since a directory has no fixed size.
void ControlPlane::provision(Json claim) {
  const Path directory = node_.volume_dir(kube::uid_of(claim));
  if (!make_directories(directory).is_ok()) return;  // a pod that mounts it reports why
  claim["spec"]["volumeName"] = directory.filename().string();
  Result<Json> bound = api_.replace(kPersistentVolumeClaims, claim, kWriteSpec);
  if (!bound.is_ok()) return;
  (*bound)["status"] = {{"phase", "Bound"},
                        {"accessModes", at(claim, {"spec", "accessModes"})},
                        {"capacity", at(claim, {"spec", "resources", "requests"})}};
  (void)api_.replace(kPersistentVolumeClaims, *bound, kWriteStatus);
}

void ControlPlane::release(Json claim) {
  constexpr const char* kProtection = "kubernetes.io/pvc-protection";
  if (!kube::has_finalizer(claim, kProtection)) return;
  std::erase(claim["metadata"]["finalizers"].get_ref<Json::array_t&>(), Json(kProtection));
  (void)api_.replace(kPersistentVolumeClaims, std::move(claim), kWriteSpec);
}

void ControlPlane::schedule_pods() {
  const std::vector<ObjectPtr> pods = server_.all(kPods);
  size_t running = std::count_if(pods.begin(), pods.end(), occupies_node);
  for (const ObjectPtr& pod : pods) {
    if (is_bound(*pod) || kube::is_terminating(*pod)) continue;
    const std::string why = running >= kPodsMax ? "1 Too many pods" : unschedulable_reason(*pod);
    if (why.empty()) {
      running += bind(*pod);
      continue;
    }
    Json changed = *pod;
    changed["status"]["conditions"][0] = {{"type", "PodScheduled"},
                                          {"status", "False"},
                                          {"reason", "Unschedulable"},
                                          {"message", "0/1 nodes are available: " + why + "."}};
    (void)api_.replace(kPods, std::move(changed), kWriteStatus);
  }
}

// Requests are not added up, so that a spec for several nodes runs on this one.
std::string ControlPlane::unschedulable_reason(const Json& pod) const {
  for (const kube::ObjectKey& key : claims_of(pod)) {
    const ObjectPtr claim = server_.find(kPersistentVolumeClaims, key);
    if (claim && !kube::is_terminating(*claim)) continue;
    return "persistentvolumeclaim \"" + key.name + (claim ? "\" is being deleted" : "\" not found");
  }
  for (const Json& container : at(pod, {"spec", "containers"})) {
    for (const std::string resource : {"cpu", "memory"}) {
      const double request = quantity_of(at(container, {"resources", "requests", resource}));
      if (request > quantity_of(capacity_[resource])) return "1 Insufficient " + resource;
    }
  }
  return "";
}

bool ControlPlane::bind(const Json& pod) {
  kube::Request request;
  request.verb = kube::Verb::kCreate;
  request.gvr = kPods;
  request.key = kube::key_of(pod);
  request.subresource = "binding";
  request.body["target"]["name"] = kNodeName;
  return api_.call(request).is_ok();
}

void ControlPlane::expire_events() {
  std::vector<ObjectPtr> events = server_.all(kube::gvr::kEvents);
  if (events.size() <= kEventsMax) return;
  const auto version = [](const ObjectPtr& event) { return std::stoull(kube::resource_version_of(*event)); };
  const auto kept = events.end() - kEventsMax;
  std::nth_element(events.begin(), kept, events.end(),
                   [&](const ObjectPtr& a, const ObjectPtr& b) { return version(a) < version(b); });
  for (auto old = events.begin(); old != kept; ++old) (void)api_.remove(kube::gvr::kEvents, kube::key_of(**old));
}

}  // namespace fairlead::local
