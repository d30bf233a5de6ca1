#include "operator/local/discovery.h"

#include <map>

#include "base/version.h"

namespace fairlead::local {
namespace {

using apisim::HttpAnswer;
using apisim::ResourceInfo;
using Resources = std::vector<ResourceInfo>;
using Groups = std::map<std::string, Resources>;  // by path: "/api/v1", "/apis/GROUP/VERSION"

Groups groups_of(const apisim::Server& server) {
  Groups groups;
  for (const ResourceInfo& info : server.resources()) {
    groups[(info.gvr.group.empty() ? "/api/" : "/apis/") + info.gvr.api_version()].push_back(info);
  }
  return groups;
}

Json group_list(const Groups& groups) {
  Json list = {{"apiVersion", "v1"}, {"kind", "APIGroupList"}};
  for (const auto& [path, resources] : groups) {
    const kube::Gvr& gvr = resources.front().gvr;
    if (gvr.group.empty()) continue;
    const Json version = {{"groupVersion", gvr.api_version()}, {"version", gvr.version}};
    list["groups"].push_back(
        {{"name", gvr.group}, {"versions", Json::array({version})}, {"preferredVersion", version}});
  }
  return list;
}

Json names_of(const apisim::Server& server, const kube::Gvr& gvr) {
  static const Json kBuiltin = Json::parse(R"({
    "configmaps": {"shortNames": ["cm"]},
    "customresourcedefinitions": {"shortNames": ["crd", "crds"]},
    "events": {"shortNames": ["ev"]},
    "jobs": {"categories": ["all"]},
    "namespaces": {"shortNames": ["ns"]},
    "nodes": {"shortNames": ["no"]},
    "persistentvolumeclaims": {"shortNames": ["pvc"]},
    "poddisruptionbudgets": {"shortNames": ["pdb"]},
    "pods": {"shortNames": ["po"], "categories": ["all"]},
    "services": {"shortNames": ["svc"], "categories": ["all"]}})");
  const ObjectPtr crd = definition_of(server, gvr);
  return crd ? at(*crd, {"spec", "names"}) : at(kBuiltin, {gvr.resource});
}

Json resource_list(const apisim::Server& server, const Resources& resources) {
  Json list = Json::array();
  for (const ResourceInfo& info : resources) {
    const auto add = [&](const char* subresource, Json entry) {
      entry["name"] = info.gvr.resource + subresource;
      entry["namespaced"] = info.gvr.namespaced;
      for (const char* verb : {"get", "patch", "update"}) entry["verbs"].push_back(verb);
      list.push_back(std::move(entry));
    };
    const Json names = names_of(server, info.gvr);
    add("", {{"kind", info.kind},
             {"singularName", info.singular},
             {"verbs", {"create", "delete", "list", "watch"}},
             {"shortNames", at(names, {"shortNames"})},
             {"categories", at(names, {"categories"})}});
    if (info.has_status) add("/status", {{"kind", info.kind}});
    if (info.has_scale) add("/scale", {{"group", "autoscaling"}, {"version", "v1"}, {"kind", "Scale"}});
  }
  return {{"apiVersion", "v1"},
          {"kind", "APIResourceList"},
          {"groupVersion", resources.front().gvr.api_version()},
          {"resources", std::move(list)}};
}

// Enough for `kubectl explain` of custom resources, and for kubectl to leave the validation of fields to the server.
Json open_api(const std::string& path, const Resources& resources) {
  Json document = {{"openapi", "3.0.0"}, {"info", {{"title", "Fairlead"}, {"version", kFairleadVersion}}}};
  for (const ResourceInfo& info : resources) {
    const Json kind = {{"group", info.gvr.group}, {"version", info.gvr.version}, {"kind", info.kind}};
    const std::string scope = info.gvr.namespaced ? "/namespaces/{namespace}/" : "/";
    Json& patch = document["paths"][path + scope + info.gvr.resource + "/{name}"]["patch"];
    patch["x-kubernetes-group-version-kind"] = kind;
    patch["parameters"][0] = {{"name", "fieldValidation"}, {"in", "query"}};
    patch["requestBody"]["content"]["application/merge-patch+json"] = Json::object();
    Json& schema = document["components"]["schemas"][info.kind];
    schema = info.schema ? info.schema->root() : Json{{"type", "object"}};
    schema["x-kubernetes-group-version-kind"][0] = kind;
  }
  return document;
}

Json document_at(const apisim::Server& server, const std::string& path) {
  const std::string open_api_root = "/openapi/v3";
  if (path == "/version") return {{"major", "1"}, {"minor", "36"}, {"gitVersion", "v1.36.0+fairlead-local"}};
  if (path == "/api") return {{"kind", "APIVersions"}, {"versions", Json::array({"v1"})}};
  const Groups groups = groups_of(server);
  if (path == "/apis") return group_list(groups);
  Json index;
  for (const auto& [group, resources] : groups) {
    if (path == group) return resource_list(server, resources);
    if (path == open_api_root + group) return open_api(group, resources);
    if (path == open_api_root) index["paths"][group.substr(1)]["serverRelativeURL"] = open_api_root + group;
  }
  return index;
}

}  // namespace

std::optional<HttpAnswer> discover(const apisim::Server& server, const std::string& path) {
  if (path == "/healthz" || path == "/livez" || path == "/readyz") return HttpAnswer{"ok", "text/plain"};
  // kubectl needs version 2 to apply a List. An empty body is a valid Protobuf document.
  if (path == "/openapi/v2") return HttpAnswer{"", "application/octet-stream"};
  const Json document = document_at(server, path);
  if (document.is_null()) return std::nullopt;
  return HttpAnswer{document.dump()};
}

}  // namespace fairlead::local
