#include "operator/local/admission.h"

#include <random>

#include "base/text.h"
#include "operator/apiserver/client.h"
#include "operator/kube/yaml.h"
#include "operator/local/protobuf_body.h"

namespace fairlead::local {
namespace {

using apisim::HttpRequest;
using apisim::ResourceInfo;

constexpr const char* kMergePatch = "application/merge-patch+json";
constexpr int kDepthMax = 100;  // copying and printing JSON are recursive

// Returns the path of the first field that pruning removed, or "".
std::string pruned_field(const Json& given, const Json& kept) {
  if (!given.is_structured() || given.type() != kept.type()) return "";
  size_t index = 0;
  for (const auto& item : given.items()) {
    std::string step = given.is_array() ? "[" + item.key() + "]" : "." + item.key();
    const Json& other = given.is_array() ? kept[index++] : at(kept, {item.key()});
    if (other.is_null() && !item.value().is_null()) return step;
    if (const std::string rest = pruned_field(item.value(), other); !rest.empty()) return step + rest;
  }
  return "";
}

Status check_fields(const ResourceInfo& info, const Json& object) {
  if (!info.schema) return {};
  Json kept = object;
  info.schema->prune(kept);
  const std::string field = pruned_field(object, kept);
  if (field.empty()) return {};
  return invalid_argument(info.kind + ": strict decoding error: unknown field \"" + field.substr(1) + "\"");
}

void encode_string_data(Json& secret) {
  for (const auto& item : at(secret, {"stringData"}).items()) {
    if (!item.value().is_null()) secret["data"][item.key()] = base64(text_of(item.value()));
  }
  secret.erase("stringData");
}

void complete_new(const ResourceInfo& info, Json& object) {
  const std::string prefix = string_at(object, {"metadata", "generateName"});
  if (kube::name_of(object).empty() && !prefix.empty()) {
    object["metadata"]["name"] = prefix.substr(0, 58) + random_text(5, "bcdfghjklmnpqrstvwxz2456789");
  }
  if (info.gvr == kube::gvr::kSecrets && !object.contains("type")) object["type"] = "Opaque";
}

// Without lists and directives, a strategic merge patch means the same as a merge patch.
bool is_merge_patch(const Json& patch) {
  if (!patch.is_object()) return !patch.is_array();
  for (const auto& item : patch.items()) {
    if (item.key().starts_with('$') || !is_merge_patch(item.value())) return false;
  }
  return true;
}

Result<Json> parse_json(const std::string& text) {
  bool too_deep = false;
  const auto keep = [&](int depth, Json::parse_event_t, Json&) { return !(too_deep |= depth > kDepthMax); };
  Json body = Json::parse(text, keep, false);
  if (too_deep || body.is_discarded()) return invalid_argument("the body is not JSON, or is nested too deeply");
  return body;
}

// The result keeps its resourceVersion, so a write in between is a conflict.
Result<Json> apply_json_patch(const apisim::Server& server, const kube::Request& target, const Json& patch) {
  const ObjectPtr object = server.find(target.gvr, target.key);
  if (!object) return not_found(target.gvr.resource + " \"" + target.key.name + "\" not found");
  return object->patch(patch);
}

Result<Json> read_body(const apisim::Server& server, HttpRequest& request) {
  std::string& type = request.headers["content-type"];
  type = type.substr(0, type.find(';'));
  if (type == "application/vnd.kubernetes.protobuf") return parse_protobuf_body(request.body);
  // An HTML form can send these content types across sites.
  if (type == "text/plain" || type.find("form") != std::string::npos) {
    return invalid_argument("the Content-Type must be application/json, not " + type);
  }
  ASSIGN_OR_RETURN(Json body, parse_json(request.body));
  if (type == "application/json-patch+json") {
    request.method = "PUT";
    return apply_json_patch(server, *request.target, body);
  }
  if (type == "application/strategic-merge-patch+json") {
    if (!is_merge_patch(body)) {
      return invalid_argument(
          "local mode does not support strategic merge of lists: use `kubectl apply --server-side` or "
          "`kubectl patch --type=merge`");
    }
    type = kMergePatch;
  }
  return body;
}

Status no_dry_run() { return invalid_argument("local mode does not support server-side dry runs"); }

Status admit_delete(const apisim::Server& server, const HttpRequest& request) {
  ASSIGN_OR_RETURN(const Json options, parse_json(request.body.empty() ? "{}" : request.body));
  if (!at(options, {"dryRun"}).empty()) return no_dry_run();
  // The ValidatingAdmissionPolicy of manifests/operator.yaml.
  const ObjectPtr cluster = request.target->gvr == kClusters ? server.find(kClusters, request.target->key) : nullptr;
  if (!cluster || !bool_at(*cluster, {"spec", "deletionProtection"})) return {};
  return {Code::kPermissionDenied,
          "the cluster is protected: set spec.deletionProtection to false before you delete it"};
}

Status admit_body(const apisim::Server& server, HttpRequest& request) {
  const kube::Gvr& gvr = request.target->gvr;
  const std::optional<ResourceInfo> info = server.find_resource(gvr.group, gvr.version, gvr.resource);
  if (!info) return not_found("the server could not find the requested resource");
  ASSIGN_OR_RETURN(Json body, read_body(server, request));
  if (!body.is_object()) return invalid_argument("the body is not an object");
  if (request.param("fieldValidation") == "Strict" && request.target->subresource != "scale") {
    RETURN_IF_ERROR(check_fields(*info, body));
  }
  if (gvr == kube::gvr::kSecrets) encode_string_data(body);
  if (request.method == "POST") complete_new(*info, body);
  request.body = body.dump();
  return {};
}

Status create(apisim::Server& server, Json object) {
  const std::string kind = string_at(object, {"kind"}), version = string_at(object, {"apiVersion"});
  for (const ResourceInfo& info : server.resources()) {
    if (info.kind != kind || info.gvr.api_version() != version) continue;
    RETURN_IF_ERROR(check_fields(info, object));
    if (info.gvr.namespaced && kube::namespace_of(object).empty()) object["metadata"]["namespace"] = "default";
    // A later `kubectl apply` uses this annotation to detect removed fields.
    const std::string applied = object.dump() + "\n";
    object["metadata"]["annotations"]["kubectl.kubernetes.io/last-applied-configuration"] = applied;
    if (info.gvr == kube::gvr::kSecrets) encode_string_data(object);
    complete_new(info, object);
    return apisim::Client(server, "user").create(info.gvr, object, {"kubectl-client-side-apply", ""}).status();
  }
  return invalid_argument("local mode does not support kind \"" + kind + "\" in version \"" + version + "\"");
}

}  // namespace

Status admit_write(const apisim::Server& server, HttpRequest& request) {
  const bool creates_pod = request.method == "POST" && request.path.ends_with("/pods");
  if (request.params.contains("dryRun") && !creates_pod) return no_dry_run();
  return catch_malformed(
      [&] { return request.method == "DELETE" ? admit_delete(server, request) : admit_body(server, request); });
}

Status create_from_file(apisim::Server& server, const std::string& path) {
  ASSIGN_OR_RETURN(const std::vector<Json> objects, kube::parse_yaml_file(path));
  if (objects.empty()) return invalid_argument(path + ": the file contains no objects");
  for (const Json& object : objects) {
    const Status status = catch_malformed([&] { return create(server, object); });
    if (!status.is_ok()) return {status.code(), path + ": " + std::string(status.message())};
  }
  return {};
}

std::string random_text(size_t size, std::string_view alphabet) {
  std::random_device random;
  std::string text;
  while (text.size() < size) text += alphabet[random() % alphabet.size()];
  return text;
}

}  // namespace fairlead::local
