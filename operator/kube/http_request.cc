#include "operator/kube/http_request.h"

#include <algorithm>

#include "base/text.h"

namespace fairlead::kube {

namespace {

class Query {
 public:
  void add(std::string_view name, std::string_view value) {
    text_ += text_.empty() ? '?' : '&';
    text_ += name;
    text_ += '=';
    text_ += percent_encode(value);
  }
  const std::string& text() const { return text_; }

 private:
  std::string text_;
};

std::string path_of(const Gvr& gvr, const std::string& ns, const std::string& name, const std::string& subresource) {
  std::string path = gvr.group.empty() ? "/api/" : "/apis/" + gvr.group + "/";
  path += gvr.version;
  if (gvr.namespaced && !ns.empty()) path += "/namespaces/" + percent_encode(ns);
  path += "/" + gvr.resource;
  if (!name.empty()) path += "/" + percent_encode(name);
  if (!subresource.empty()) path += "/" + subresource;
  return path;
}

Json delete_body(const Request& r) {
  Json body = {{"apiVersion", "v1"}, {"kind", "DeleteOptions"}};
  if (r.uid) body["preconditions"]["uid"] = *r.uid;
  if (r.expected_resource_version) body["preconditions"]["resourceVersion"] = *r.expected_resource_version;
  if (r.grace_period_seconds) body["gracePeriodSeconds"] = *r.grace_period_seconds;
  if (r.propagation == Propagation::kOrphan) body["propagationPolicy"] = "Orphan";
  if (r.propagation == Propagation::kBackground) body["propagationPolicy"] = "Background";
  if (r.propagation == Propagation::kForeground) body["propagationPolicy"] = "Foreground";
  return body;
}

}  // namespace

std::string_view method_of(Verb verb) {
  switch (verb) {
    case Verb::kGet:
    case Verb::kList:
      return "GET";
    case Verb::kCreate:
      return "POST";
    case Verb::kReplace:
      return "PUT";
    case Verb::kApply:
    case Verb::kMergePatch:
      return "PATCH";
    case Verb::kDelete:
      return "DELETE";
  }
  return "?";
}

std::string target_of(const Request& r, const std::string& continue_token) {
  Query query;
  std::string name = r.key.name;
  if (r.verb == Verb::kList || r.verb == Verb::kCreate) {
    name = r.subresource.empty() ? "" : r.key.name;  // pods/NAME/binding is a create with a name
  }
  if (r.verb == Verb::kList) {
    if (!r.label_selector.empty()) query.add("labelSelector", r.label_selector);
    if (r.limit > 0) query.add("limit", std::to_string(r.limit));
    if (!continue_token.empty()) query.add("continue", continue_token);
  }
  if (!is_write(r.verb) && !r.resource_version.empty() && continue_token.empty()) {
    query.add("resourceVersion", r.resource_version);
  }
  if (is_log(r)) {
    for (const auto& [option, value] : r.body.items()) {
      query.add(option, value.is_string() ? value.get<std::string>() : value.dump());
    }
  }
  if (is_write(r.verb) && r.verb != Verb::kDelete) {
    if (!r.field_manager.empty()) query.add("fieldManager", r.field_manager);
    if (r.verb == Verb::kApply && r.force) query.add("force", "true");
    if (r.dry_run) query.add("dryRun", "All");
  }
  return path_of(r.gvr, r.key.ns, name, r.subresource) + query.text();
}

std::string watch_target(const Gvr& gvr, const WatchOptions& options) {
  Query query;
  query.add("watch", "true");
  query.add("allowWatchBookmarks", "true");
  // The server counts whole seconds, and 0 means its own default.
  query.add("timeoutSeconds", std::to_string(std::max<int64_t>(1, (options.timeout.count() + 999) / 1000)));
  if (!options.resource_version.empty()) query.add("resourceVersion", options.resource_version);
  if (!options.label_selector.empty()) query.add("labelSelector", options.label_selector);
  return path_of(gvr, options.ns, "", "") + query.text();
}

std::string_view content_type_of(Verb verb) {
  if (verb == Verb::kApply) return "application/apply-patch+yaml";
  return verb == Verb::kMergePatch ? "application/merge-patch+json" : "application/json";
}

std::string body_of(const Request& request) {
  // JSON is YAML: that is how an apply is sent. Invalid UTF-8 becomes U+FFFD rather than an exception.
  const auto dumped = [](const Json& body) { return body.dump(-1, ' ', false, Json::error_handler_t::replace); };
  return request.verb == Verb::kDelete ? dumped(delete_body(request)) : dumped(request.body);
}

}  // namespace fairlead::kube
