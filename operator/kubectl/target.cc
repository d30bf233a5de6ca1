#include "operator/kubectl/target.h"

#include <algorithm>
#include <cstdlib>
#include <set>

#include "operator/kube/http_api.h"

namespace fairlead::kubectl {

namespace {

using kube::ConnectionConfig;

std::string environment(const char* name) {
  const char* value = std::getenv(name);
  return value == nullptr ? "" : value;
}

Result<ConnectionConfig> load_config(const ConnectionOptions& o) {
  if (!o.kubeconfig.empty()) return kube::load_kubeconfig(o.kubeconfig, o.context, o.server);
  std::string paths = environment("KUBECONFIG");
  if (paths.empty()) paths = environment("HOME") + "/.kube/config";
  Result<ConnectionConfig> listed = kube::load_kubeconfig_list(paths, o.context, o.server);
  if (listed.code() != Code::kNotFound || !o.context.empty()) return listed;
  if (!o.server.empty()) return ConnectionConfig{.server = o.server};
  Result<ConnectionConfig> in_cluster = kube::load_in_cluster();
  return in_cluster.is_ok() ? in_cluster : with_advice(listed.status(), "Use --kubeconfig or --server.");
}

Result<ConnectionConfig> configure(const ConnectionOptions& o) {
  ASSIGN_OR_RETURN(ConnectionConfig config, load_config(o));
  if (!config.server.starts_with("https://")) {
    if (!o.token.empty() || !o.certificate_authority.empty())
      return invalid_argument("--token and --certificate-authority need an https:// server");
    // As in kubectl: --server=http://... must not reveal the credentials of the current context.
    config = {.server = config.server, .proxy_url = config.proxy_url, .default_namespace = config.default_namespace};
  }
  if (!o.token.empty()) {
    config.token = o.token;
    config.token_file.clear();
  }
  if (!o.certificate_authority.empty()) {
    config.ca_file = o.certificate_authority;
    config.insecure_skip_tls_verify = false;
  }
  if (!o.ns.empty()) config.default_namespace = o.ns;
  if (config.default_namespace.empty()) config.default_namespace = "default";
  config.user_agent = kPluginWriteOptions.field_manager;
  return config;
}

Result<Json> find_cluster(kube::Api& api, const std::string& ns, const std::string& name) {
  if (!name.empty()) {
    Result<Json> cluster = api.get(kClusters, {ns, name});
    if (cluster.code() != Code::kNotFound) return cluster;
  }
  const Result<kube::ObjectList> all = api.list(kClusters, {.ns = ns});
  if (all.code() == Code::kNotFound)
    return not_found("the FairleadCluster CRD is not installed: install the operator, or use another --context");
  const std::string missing = "no FairleadCluster " + (name.empty() ? "" : "'" + name + "' ") + "in namespace " + ns;
  if (!all.is_ok()) return name.empty() ? all.status() : not_found(missing);
  if (all->items.empty()) return not_found(missing + ": choose another namespace with -n");
  if (name.empty() && all->items.size() == 1) return all->items[0];
  std::string names;
  for (const Json& cluster : all->items) names += " " + name_of(cluster);
  return not_found((name.empty() ? "namespace " + ns + " has several clusters" : missing) + "; name one of:" + names);
}

}  // namespace

Result<Exit> run(Verb* verb, const Options& options) {
  ASSIGN_OR_RETURN(const ConnectionConfig config, configure(options.connection));
  ASSIGN_OR_RETURN(const std::unique_ptr<kube::Api> api, kube::connect(config));
  const Result<Json> cluster = find_cluster(*api, config.default_namespace, options.cluster);
  if (cluster.code() == Code::kUnauthenticated)
    return with_advice(cluster.status(), "Check your credentials for " + config.server + ".");
  if (cluster.code() == Code::kUnavailable)
    return with_advice(cluster.status(), "Check the context, and that its API server is running.");
  RETURN_IF_ERROR(cluster.status());
  return verb(Target{*api, config.server, config.default_namespace, name_of(*cluster), *cluster}, options);
}

Result<Objects> Target::list(const Gvr& gvr, const std::string& label) const {
  const bool ours = gvr.group == kClusters.group;
  ASSIGN_OR_RETURN(kube::ObjectList all, api.list(gvr, {.ns = ns, .label_selector = ours ? "" : label + "=" + name}));
  if (ours)
    std::erase_if(all.items, [&](const Json& o) { return string_at(o, {"spec", "clusterRef", "name"}) != name; });
  return std::move(all.items);
}

Result<Objects> Target::events(const Objects& about) const {
  std::set<std::string> wanted;
  for (const Json& object : about) wanted.insert(string_at(object, {"kind"}) + "/" + name_of(object));
  ASSIGN_OR_RETURN(kube::ObjectList all, api.list(kube::gvr::kEvents, {.ns = ns}));
  std::erase_if(all.items, [&](const Json& event) {
    return !wanted.contains(string_at(event, {"involvedObject", "kind"}) + "/" +
                            string_at(event, {"involvedObject", "name"}));
  });
  std::stable_sort(all.items.begin(), all.items.end(),
                   [](const Json& a, const Json& b) { return event_time(a) < event_time(b); });
  return std::move(all.items);
}

const Json& condition(const Json& object, std::string_view type) {
  static const Json kNone;
  for (const Json& one : at(object, {"status", "conditions"})) {
    if (string_at(one, {"type"}) == type) return one;
  }
  return kNone;
}

bool is_true(const Json& object, std::string_view type) {
  return string_at(condition(object, type), {"status"}) == "True";
}

std::string explanation(const Json& object, std::string_view type) {
  const Json& found = condition(object, type);
  return found.is_null() ? "" : string_at(found, {"reason"}) + ": " + string_at(found, {"message"});
}

bool status_is_current(const Json& object) {
  return int_at(object, {"status", "observedGeneration"}) >= kube::generation_of(object);
}

std::string event_time(const Json& event) {
  return std::max({string_at(event, {"lastTimestamp"}), string_at(event, {"series", "lastObservedTime"}),
                   string_at(event, {"metadata", "creationTimestamp"})});
}

Status with_advice(const Status& status, const std::string& advice) {
  return {status.code(), std::string(status.message()) + "\n" + advice};
}

}  // namespace fairlead::kubectl
