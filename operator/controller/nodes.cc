#include "operator/controller/nodes.h"

#include <algorithm>
#include <set>

#include "base/join.h"
#include "operator/controller/objects.h"
#include "operator/controller/results.h"
#include "operator/plan/view.h"

namespace fairlead::ops {
namespace {

using kube::at;
using kube::string_at;

const std::string kLabelZone = "topology.kubernetes.io/zone";

// The operator's memory must not grow with the number of nodes.
Result<kube::ObjectList> sample_nodes(kube::Api& api, const std::string& selector) {
  constexpr int kSampleSize = 50;
  return api.list(kube::gvr::kNodes, {"", selector, "", kSampleSize, true});
}

bool tolerates(const Json& tolerations, const Json& taint) {
  if (string_at(taint, {"effect"}) == "PreferNoSchedule") return true;
  return std::any_of(tolerations.begin(), tolerations.end(), [&](const Json& toleration) {
    const auto same = [&](const char* field) { return string_at(toleration, {field}) == string_at(taint, {field}); };
    const auto covers = [&](const char* field) { return same(field) || string_at(toleration, {field}).empty(); };
    return covers("key") && covers("effect") && (same("value") || string_at(toleration, {"operator"}) == "Exists");
  });
}

// If the spec has its own affinity rules, they control placement and no member is moved.
plan::Node node_to_plan(const Json& node, const Json& scheduling) {
  const Json& taints = at(node, {"spec", "taints"});
  const bool ready = is_condition_true(node, "Ready");
  const bool usable = ready && !scheduling.contains("affinity") && !kube::bool_at(node, {"spec", "unschedulable"}) &&
                      std::all_of(taints.begin(), taints.end(),
                                  [&](const Json& t) { return tolerates(at(scheduling, {"tolerations"}), t); });
  return {kube::name_of(node), string_at(node, {"metadata", "labels", kLabelZone}), ready, usable};
}

std::vector<std::string> zones_of(const plan::Observed& o) {
  std::set<std::string> zones;
  for (const plan::Node& node : o.nodes)
    if (!node.zone.empty()) zones.insert(node.zone);
  return {zones.begin(), zones.end()};
}

Status read_nodes(kube::Api& api, View* view) {
  plan::Observed& o = view->observed;
  const Json scheduling = crd::json_of(view->parsed.status.journal.target.scheduling);
  size_t placed = 0;
  for (const plan::Pod& pod : o.pods) {
    if (pod.node.empty()) continue;
    ++placed;
    if (plan::find_node(o, pod.node) != nullptr) continue;
    ASSIGN_OR_RETURN(const Json node, api.get(kube::gvr::kNodes, {"", pod.node}));
    o.nodes.push_back(node_to_plan(node, scheduling));
  }
  Json pod_spec;
  const auto& status = view->parsed.status;
  set_scheduling(view->cluster, scheduling, needs_amd64(status.journal.target.image, status.fairlead_version),
                 pod_spec);
  const auto add_sample = [&](std::vector<std::string> terms) -> Status {
    for (const auto& label : pod_spec["nodeSelector"].items())
      terms.push_back(label.key() + "=" + label.value().get<std::string>());
    const Result<kube::ObjectList> nodes = sample_nodes(api, join(terms, ","));
    if (nodes.code() == Code::kInvalidArgument) return {};  // a mistyped nodeSelector, which the dry run reports
    RETURN_IF_ERROR(nodes.status());
    for (const Json& node : nodes->items)
      if (plan::find_node(o, kube::name_of(node)) == nullptr) o.nodes.push_back(node_to_plan(node, scheduling));
    return {};
  };
  if (o.nodes.size() < placed) RETURN_IF_ERROR(add_sample({}));
  // A sample may cover only one zone, so keep sampling until three are known.
  for (size_t known = 0; zones_of(o).size() > known && zones_of(o).size() < std::min<size_t>(placed, 3);) {
    known = zones_of(o).size();
    RETURN_IF_ERROR(add_sample({kLabelZone, kLabelZone + " notin (" + join(zones_of(o), ",") + ")"}));
  }
  return {};
}

}  // namespace

Status observe_nodes(kube::Api& api, View* view) {
  if (!view->observed.cluster.journal.cluster_id || view->observed.cluster.terminating) return {};
  const Status status = read_nodes(api, view);
  return is_missing_or_forbidden(status) ? Status() : status;
}

Result<std::string> deleted_node_of(kube::Api& api, const Json& volume) {
  const Json& terms = at(volume, {"spec", "nodeAffinity", "required", "nodeSelectorTerms"});
  if (terms.size() != 1) return std::string();
  for (const char* kind : {"matchExpressions", "matchFields"}) {
    for (const Json& requirement : at(terms[0], {kind})) {
      const std::string key = string_at(requirement, {"key"});
      const Json& values = at(requirement, {"values"});
      // A zone or a rack without nodes may get one again. Drivers of local volumes have keys such as topolvm.io/node.
      const bool names_node =
          key == "metadata.name" || key.ends_with("/hostname") || key.find("/node") != std::string::npos;
      if (!names_node || string_at(requirement, {"operator"}) != "In" || values.size() != 1) continue;
      const auto name = values[0].get<std::string>();
      const Status by_name = api.get(kube::gvr::kNodes, {"", name}).status();
      if (by_name.is_ok() || by_name.code() == Code::kPermissionDenied) continue;
      if (by_name.code() != Code::kNotFound) return by_name;
      ASSIGN_OR_RETURN(const kube::ObjectList by_label, sample_nodes(api, key + "=" + name));
      if (by_label.items.empty()) return name;
    }
  }
  return std::string();
}

}  // namespace fairlead::ops
