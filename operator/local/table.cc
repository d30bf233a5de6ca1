#include "operator/local/table.h"

#include <charconv>
#include <functional>
#include <map>

#include "base/text.h"
#include "operator/local/objects.h"

namespace fairlead::local {
namespace {

struct Column {
  std::string name;
  std::string path;
  std::string type = "string";
  int64_t priority = 0;                           // 1: only with -o wide
  std::string (*compute)(const Json&) = nullptr;  // in place of a path
};
using Columns = std::vector<Column>;

const Json* subscript(const Json& list, std::string_view text) {
  constexpr std::string_view kFilter = "?(@.";
  if (!list.is_array()) return nullptr;
  if (const std::vector<std::string> parts = split(text, '"'); text.starts_with(kFilter) && parts.size() == 3) {
    return &element_with(list, text.substr(kFilter.size(), text.find("==") - kFilter.size()), parts[1]);
  }
  size_t index = list.size();
  std::from_chars(text.data(), text.data() + text.size(), index);
  return index < list.size() ? &list[index] : nullptr;
}

std::string ready_containers(const Json& pod) {
  int ready = 0;
  for (const Json& container : at(pod, {"status", "containerStatuses"})) ready += bool_at(container, {"ready"});
  return std::to_string(ready) + "/" + std::to_string(at(pod, {"spec", "containers"}).size());
}

std::string restarts(const Json& pod) {
  int64_t count = 0;
  for (const Json& container : at(pod, {"status", "containerStatuses"})) count += int_at(container, {"restartCount"});
  return std::to_string(count);
}

std::string phase(const Json& object) {
  return kube::is_terminating(object) ? "Terminating" : string_at(object, {"status", "phase"});
}

std::string reason_of(const Json& container) {
  return string_at(container, {"state", "waiting", "reason"}) + string_at(container, {"state", "terminated", "reason"});
}

std::string pod_status(const Json& pod) {
  if (kube::is_terminating(pod)) return phase(pod);
  for (const Json& container : at(pod, {"status", "initContainerStatuses"})) {
    const std::string reason = reason_of(container);
    if (reason != "Completed") return "Init:" + (reason.empty() ? "Running" : reason);
  }
  for (const Json& container : at(pod, {"status", "containerStatuses"})) {
    if (std::string reason = reason_of(container); !reason.empty()) return reason;
  }
  return phase(pod);
}

std::string job_status(const Json& job) {
  for (const char* type : {"Complete", "Failed"}) {
    if (string_at(condition_of(job, type), {"status"}) == "True") return type;
  }
  return "Running";
}

std::string ports(const Json& service) {
  std::string text;
  for (const Json& port : at(service, {"spec", "ports"})) {
    text += (text.empty() ? "" : ",") + text_of(at(port, {"port"})) + "/TCP";
  }
  return text;
}

Column computed(const char* name, std::string (*compute)(const Json&)) { return {name, "", "string", 0, compute}; }

const Column kNameColumn{"Name", ".metadata.name"}, kAge{"Age", ".metadata.creationTimestamp", "date"};

Columns builtin_columns(const std::string& resource) {
  static const std::map<std::string, Columns> kColumns = {
      {"pods",
       {kNameColumn,
        computed("Ready", ready_containers),
        computed("Status", pod_status),
        computed("Restarts", restarts),
        kAge,
        {"IP", ".status.podIP", "string", 1},
        {"Process", ".status.containerStatuses[0].containerID", "string", 1}}},
      {"services",
       {kNameColumn, {"Type", ".spec.type"}, {"Cluster-IP", ".spec.clusterIP"}, computed("Port(s)", ports), kAge}},
      {"persistentvolumeclaims",
       {kNameColumn,
        computed("Status", phase),
        {"Volume", ".spec.volumeName"},
        {"Capacity", ".status.capacity.storage"},
        kAge}},
      {"events",
       {{"Last seen", ".lastTimestamp", "date"},
        {"Type", ".type"},
        {"Reason", ".reason"},
        {"Object", ".involvedObject.name"},
        {"Message", ".message"}}},
      {"jobs", {kNameColumn, computed("Status", job_status), kAge}},
      {"namespaces", {kNameColumn, computed("Status", phase), kAge}},
      {"poddisruptionbudgets", {kNameColumn, {"Min available", ".spec.minAvailable"}, kAge}},
      {"secrets", {kNameColumn, {"Type", ".type"}, kAge}}};
  return kColumns.contains(resource) ? kColumns.at(resource) : Columns{kNameColumn, kAge};
}

Columns columns_of(const apisim::Server& server, const kube::Gvr& gvr) {
  const ObjectPtr crd = definition_of(server, gvr);
  if (!crd) return builtin_columns(gvr.resource);
  Columns columns = {kNameColumn};
  for (const Json& one : value_at(*crd, ".spec.versions[0].additionalPrinterColumns")) {
    columns.push_back(
        {string_at(one, {"name"}), string_at(one, {"jsonPath"}), string_at(one, {"type"}), int_at(one, {"priority"})});
  }
  if (columns.size() == 1) columns.push_back(kAge);
  return columns;
}

std::string age(int64_t seconds) {
  if (seconds < 0) return "<invalid>";
  for (const auto& [size, unit] : {std::pair{86400, "d"}, {3600, "h"}, {60, "m"}}) {
    if (seconds >= 2 * size) return std::to_string(seconds / size) + unit;
  }
  return std::to_string(seconds) + "s";
}

Json cell_of(const Column& column, const Json& object, int64_t now_ms) {
  if (column.compute != nullptr) return column.compute(object);
  Json value = value_at(object, column.path);
  if (column.type != "date") return value;
  const Result<int64_t> time_ms = kube::parse_time(text_of(value));
  return time_ms.is_ok() ? Json(age((now_ms - *time_ms) / 1000)) : Json();
}

}  // namespace

Json value_at(const Json& object, std::string_view path) {
  const Json* node = &object;
  while (node != nullptr && !path.empty()) {
    const bool bracket = path.front() == '[';
    const size_t end = std::min(path.find_first_of(bracket ? "]" : ".[", 1), path.size());
    const std::string_view step = path.substr(1, end - 1);
    node = bracket ? subscript(*node, step) : &at(*node, {step});
    path.remove_prefix(std::min(bracket ? end + 1 : end, path.size()));
  }
  return node != nullptr ? *node : Json();
}

Json table_of(const apisim::Server& server, const kube::Gvr& gvr, const Json& response) {
  const Columns columns = columns_of(server, gvr);
  Json table = {{"apiVersion", "meta.k8s.io/v1"}, {"kind", "Table"}, {"rows", Json::array()}};
  for (const char* field : {"resourceVersion", "continue"})
    table["metadata"][field] = string_at(response, {"metadata", field});
  for (const Column& column : columns) {
    table["columnDefinitions"].push_back({{"name", column.name},
                                          {"type", column.type},
                                          {"priority", column.priority},
                                          {"format", column.name == kNameColumn.name ? "name" : ""}});
  }
  const bool is_list = kube::name_of(response).empty();
  std::string kind = string_at(response, {"kind"});
  if (is_list) kind = kind.substr(0, kind.rfind("List"));
  for (Json& object : Json(is_list ? at(response, {"items"}) : Json::array({response}))) {
    Json& row = table["rows"].emplace_back();
    for (const Column& column : columns) row["cells"].push_back(cell_of(column, object, server.time_ms()));
    object["apiVersion"] = gvr.api_version();  // the items of built-in lists lack both
    object["kind"] = kind;
    row["object"] = std::move(object);
  }
  return table;
}

}  // namespace fairlead::local
