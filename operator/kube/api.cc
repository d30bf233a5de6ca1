#include "operator/kube/api.h"

#include <charconv>
#include <utility>

namespace fairlead::kube {

bool outcome_unknown(const Status& status) {
  return status.code() == Code::kDeadlineExceeded || status.code() == Code::kInternal;
}

bool is_transient(const Status& status) {
  switch (status.code()) {
    case Code::kUnavailable:
    case Code::kResourceExhausted:
    case Code::kDeadlineExceeded:
    case Code::kInternal:
      return true;
    default:
      return false;
  }
}

namespace {
constexpr std::string_view kRetryAfter = "; retry after ";  // seconds follow
}

std::optional<std::chrono::milliseconds> retry_after(const Status& status) {
  const std::string_view text = status.message();
  const size_t found = text.rfind(kRetryAfter);
  if (found == std::string_view::npos) return std::nullopt;
  const char* const begin = text.data() + found + kRetryAfter.size();
  int64_t seconds = 0;
  if (std::from_chars(begin, text.data() + text.size(), seconds).ec != std::errc()) return std::nullopt;
  return std::chrono::seconds(seconds);
}

Status with_retry_after(const Status& status, std::chrono::seconds wait) {
  return Status(status.code(),
                std::string(status.message()) + std::string(kRetryAfter) + std::to_string(wait.count()) + " s");
}

std::string_view verb_name(Verb verb) {
  switch (verb) {
    case Verb::kGet:
      return "get";
    case Verb::kList:
      return "list";
    case Verb::kCreate:
      return "create";
    case Verb::kReplace:
      return "replace";
    case Verb::kApply:
      return "apply";
    case Verb::kMergePatch:
      return "merge-patch";
    case Verb::kDelete:
      return "delete";
  }
  return "?";
}

namespace {

Request write_request(Verb verb, const Gvr& gvr, ObjectKey key, Json body, WriteOptions options) {
  Request r;
  r.verb = verb;
  r.gvr = gvr;
  r.key = std::move(key);
  r.body = std::move(body);
  r.subresource = std::move(options.subresource);
  r.field_manager = std::move(options.field_manager);
  r.force = options.force;
  r.dry_run = options.dry_run;
  return r;
}

}  // namespace

Result<Json> Api::get(const Gvr& gvr, const ObjectKey& key, std::string resource_version) {
  Request r;
  r.verb = Verb::kGet;
  r.gvr = gvr;
  r.key = key;
  r.resource_version = std::move(resource_version);
  return call(r);
}

Result<ObjectList> Api::list(const Gvr& gvr, const ListOptions& options) {
  Request r;
  r.verb = Verb::kList;
  r.gvr = gvr;
  r.key.ns = options.ns;
  r.label_selector = options.label_selector;
  r.resource_version = options.resource_version;
  r.limit = options.limit;
  r.first_page_only = options.first_page_only;
  ASSIGN_OR_RETURN(Json answer, call(r));
  const Json& items = at(answer, {"items"});
  if (!items.is_array()) return internal_error("list " + gvr.to_string() + ": the response has no items field");
  ObjectList list;
  list.resource_version = string_at(answer, {"metadata", "resourceVersion"});
  for (Json& item : answer["items"]) list.items.push_back(std::move(item));
  return list;
}

Result<Json> Api::create(const Gvr& gvr, Json object, WriteOptions options) {
  ObjectKey key = key_of(object);
  return call(write_request(Verb::kCreate, gvr, std::move(key), std::move(object), std::move(options)));
}

Result<Json> Api::replace(const Gvr& gvr, Json object, WriteOptions options) {
  ObjectKey key = key_of(object);
  return call(write_request(Verb::kReplace, gvr, std::move(key), std::move(object), std::move(options)));
}

Result<Json> Api::apply(const Gvr& gvr, Json config, WriteOptions options) {
  ObjectKey key = key_of(config);
  return call(write_request(Verb::kApply, gvr, std::move(key), std::move(config), std::move(options)));
}

namespace {

// No object has ever had it: the first write to a store makes a higher one. An apply that names it changes nothing that
// exists, and creates what does not, for which no version is compared.
constexpr const char* kVersionOfNone = "1";

// managedFields in which all that `manager` wrote by updates is what it applied; null JSON: there is nothing to move.
// What kubectl does for objects that it once wrote without server-side apply.
Json as_applied(const Json& object, const std::string& manager) {
  Json applied, others = Json::array();
  bool found = false;
  for (const Json& entry : at(object, {"metadata", "managedFields"})) {
    const bool update = string_at(entry, {"operation"}) == "Update";
    if (string_at(entry, {"manager"}) != manager || !string_at(entry, {"subresource"}).empty()) {
      others.push_back(entry);
      continue;
    }
    found = found || update;
    if (applied.is_null()) applied = entry;
    applied["fieldsV1"].merge_patch(at(entry, {"fieldsV1"}));  // of sets, whose leaves are {}: the union
  }
  if (!found) return nullptr;
  applied["operation"] = "Apply";
  others.push_back(std::move(applied));
  return others;
}

}  // namespace

Result<Json> Api::apply_own(const Gvr& gvr, Json config, const std::string& uid, const WriteOptions& options) {
  if (uid.empty()) {
    config["metadata"]["resourceVersion"] = kVersionOfNone;
    Result<Json> created = apply(gvr, std::move(config), options);
    if (created.code() != Code::kAborted) return created;
    return Status(Code::kAlreadyExists, std::string(created.status().message()));
  }
  config["metadata"]["uid"] = uid;
  Result<Json> applied = apply(gvr, config, options);
  RETURN_IF_ERROR(applied.status());
  Json managers = as_applied(*applied, options.field_manager);
  if (managers.is_null()) return applied;
  const Json patch = {
      {"metadata",
       {{"uid", uid}, {"resourceVersion", resource_version_of(*applied)}, {"managedFields", std::move(managers)}}}};
  RETURN_IF_ERROR(merge_patch(gvr, key_of(config), patch, options).status());
  return apply(gvr, std::move(config), options);  // now without the fields that are no longer in it
}

Result<Json> Api::merge_patch(const Gvr& gvr, const ObjectKey& key, Json patch, WriteOptions options) {
  return call(write_request(Verb::kMergePatch, gvr, key, std::move(patch), std::move(options)));
}

Status Api::remove(const Gvr& gvr, const ObjectKey& key, const DeleteOptions& options) {
  Request r;
  r.verb = Verb::kDelete;
  r.gvr = gvr;
  r.key = key;
  r.uid = options.uid;
  r.expected_resource_version = options.resource_version;
  r.grace_period_seconds = options.grace_period_seconds;
  r.propagation = options.propagation;
  return call(r).status();
}

}  // namespace fairlead::kube
