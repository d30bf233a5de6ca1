// Loaders of ConnectionConfig.

#include <cstdlib>
#include <filesystem>
#include <map>
#include <utility>

#include "base/text.h"
#include "base/url.h"
#include "operator/kube/http_api.h"
#include "operator/kube/yaml.h"

namespace fairlead::kube {

namespace {

// As people paste it: lines of any length, with or without padding.
constexpr Base64 kPasted = {.padding = Base64::Padding::kOptional, .ignored = " \r\n"};

// A named part of a file, and where that file is: paths are relative to it.
struct Entry {
  Json value;
  std::filesystem::path folder;
};

struct Kubeconfig {
  std::string name;  // of its files, for messages
  std::string current_context;
  std::map<std::string, Entry> clusters, users, contexts;
};

// Adds what the files before did not have.
Status merge(const std::string& path, Kubeconfig* all) {
  ASSIGN_OR_RETURN(std::vector<Json> documents, parse_yaml_file(path));
  all->name += (all->name.empty() ? "" : ":") + path;
  if (documents.empty()) return {};  // an empty file has nothing to say
  if (documents.size() > 1) return invalid_argument(path + ": expected a single YAML document");
  const Json& file = documents[0];
  if (all->current_context.empty()) all->current_context = string_at(file, {"current-context"});
  const std::filesystem::path folder = std::filesystem::path(path).parent_path();
  const auto take = [&](const char* list, const char* field, std::map<std::string, Entry>* into) {
    const Json& entries = at(file, {list});
    if (!entries.is_array()) return;
    for (const Json& entry : entries) into->emplace(string_at(entry, {"name"}), Entry{at(entry, {field}), folder});
  };
  take("clusters", "cluster", &all->clusters);
  take("users", "user", &all->users);
  take("contexts", "context", &all->contexts);
  return {};
}

// `FIELD-data` inline, else the path of the file that `FIELD` names.
Status inline_or_file(const Entry& entry, const std::string& field, std::string* text, std::string* file) {
  if (const std::string data = string_at(entry.value, {field + "-data"}); !data.empty()) {
    std::optional<std::string> decoded = decode_base64(data, kPasted);
    if (!decoded) return invalid_argument("kubeconfig: " + field + "-data is not base64");
    *text = std::move(*decoded);
  } else if (const std::string path = string_at(entry.value, {field}); !path.empty()) {
    *file = (entry.folder / path).string();
  }
  return {};
}

Status refuse_unsupported(const Json& user, const std::string& name) {
  constexpr const char* kUseToken =
      "use a token (`kubectl create token SERVICEACCOUNT`, in `token` or `tokenFile`), a client certificate, or an "
      "exec plugin";
  constexpr const char* kUseRights =
      "remove this impersonation setting and grant the permissions to the user directly (manifests/operator.yaml "
      "lists the permissions that the operator needs)";
  constexpr std::pair<const char*, const char*> kUnsupported[] = {{"auth-provider", kUseToken},
                                                                  {"as", kUseRights},
                                                                  {"as-uid", kUseRights},
                                                                  {"as-groups", kUseRights},
                                                                  {"as-user-extra", kUseRights}};
  for (const auto& [field, advice] : kUnsupported) {
    if (at(user, {field}).is_null()) continue;
    return Status(Code::kUnimplemented,
                  "kubeconfig: user '" + name + "' has '" + field + "', which is not supported: " + advice);
  }
  return {};
}

// YAML reads an unquoted 8000 as a number.
std::string word_of(const Json& value) {
  return value.is_number() || value.is_boolean() ? value.dump() : string_at(value, {});
}

Status check_exec(const ExecConfig& exec) {
  if (exec.command[0].empty()) return invalid_argument("kubeconfig: exec needs a command");
  if (exec.api_version != "client.authentication.k8s.io/v1" &&
      exec.api_version != "client.authentication.k8s.io/v1beta1") {
    return invalid_argument("kubeconfig: exec.apiVersion must be client.authentication.k8s.io/v1 or v1beta1");
  }
  if (exec.interactive_mode != "Never" && exec.interactive_mode != "IfAvailable" && exec.interactive_mode != "Always") {
    return invalid_argument("kubeconfig: exec.interactiveMode must be Never, IfAvailable or Always");
  }
  return {};
}

Status read_exec(const Entry& user, const Entry& cluster, ConnectionConfig* config) {
  const Json& given = at(user.value, {"exec"});
  if (given.is_null()) return {};
  ExecConfig& exec = config->exec.emplace();
  const std::string program = string_at(given, {"command"});
  exec.command = {program.find('/') == std::string::npos ? program : (user.folder / program).string()};
  for (const Json& argument : at(given, {"args"})) exec.command.push_back(word_of(argument));
  for (const Json& entry : at(given, {"env"})) exec.env[string_at(entry, {"name"})] = word_of(at(entry, {"value"}));
  exec.api_version = string_at(given, {"apiVersion"});
  exec.install_hint = string_at(given, {"installHint"});
  exec.interactive_mode = string_at(given, {"interactiveMode"});
  if (exec.interactive_mode.empty()) exec.interactive_mode = "IfAvailable";
  exec.provide_cluster_info = bool_at(given, {"provideClusterInfo"});
  for (const Json& entry : at(cluster.value, {"extensions"})) {
    if (string_at(entry, {"name"}) == "client.authentication.k8s.io/exec")
      exec.cluster_config = at(entry, {"extension"});
  }
  return check_exec(exec);
}

Status read_user(const Entry& user, const std::string& name, ConnectionConfig* config) {
  RETURN_IF_ERROR(refuse_unsupported(user.value, name));
  config->token = string_at(user.value, {"token"});
  if (const std::string file = string_at(user.value, {"tokenFile"}); !file.empty()) {
    config->token_file = (user.folder / file).string();
  }
  config->username = string_at(user.value, {"username"});
  config->password = string_at(user.value, {"password"});
  RETURN_IF_ERROR(
      inline_or_file(user, "client-certificate", &config->client_certificate_pem, &config->client_certificate_file));
  return inline_or_file(user, "client-key", &config->client_key_pem, &config->client_key_file);
}

Result<ConnectionConfig> read_context(const Kubeconfig& all, const std::string& wanted, const std::string& server) {
  ConnectionConfig config;
  config.server = server;
  const std::string name = wanted.empty() ? all.current_context : wanted;
  if (name.empty() && !server.empty()) return config;
  if (name.empty()) return invalid_argument(all.name + ": no current-context; select one with --context");
  const auto context = all.contexts.find(name);
  if (context == all.contexts.end()) return invalid_argument(all.name + ": no context '" + name + "'");
  const std::string cluster_name = string_at(context->second.value, {"cluster"});
  const auto cluster = all.clusters.find(cluster_name);
  if (cluster == all.clusters.end()) return invalid_argument(all.name + ": no cluster '" + cluster_name + "'");

  if (server.empty()) config.server = string_at(cluster->second.value, {"server"});
  if (config.server.empty()) return invalid_argument(all.name + ": cluster '" + cluster_name + "' has no server");
  config.proxy_url = string_at(cluster->second.value, {"proxy-url"});
  config.tls_server_name = string_at(cluster->second.value, {"tls-server-name"});
  config.insecure_skip_tls_verify = bool_at(cluster->second.value, {"insecure-skip-tls-verify"});
  config.default_namespace = string_at(context->second.value, {"namespace"});
  RETURN_IF_ERROR(inline_or_file(cluster->second, "certificate-authority", &config.ca_pem, &config.ca_file));

  const std::string user_name = string_at(context->second.value, {"user"});
  if (user_name.empty()) return config;  // anonymous
  const auto user = all.users.find(user_name);
  if (user == all.users.end()) return invalid_argument(all.name + ": no user '" + user_name + "'");
  RETURN_IF_ERROR(read_user(user->second, user_name, &config));
  RETURN_IF_ERROR(read_exec(user->second, cluster->second, &config));
  return config;
}

}  // namespace

Result<ConnectionConfig> load_kubeconfig(const std::string& path, const std::string& context,
                                         const std::string& server) {
  Kubeconfig all;
  RETURN_IF_ERROR(merge(path, &all));
  return read_context(all, context, server);
}

Result<ConnectionConfig> load_kubeconfig_list(const std::string& paths, const std::string& context,
                                              const std::string& server) {
  Kubeconfig all;
  for (const std::string& path : split(paths, ':')) {
    std::error_code ignored;
    if (path.empty() || !std::filesystem::exists(path, ignored)) continue;
    RETURN_IF_ERROR(merge(path, &all));
  }
  if (all.name.empty()) return not_found("kubeconfig not found: " + paths);
  return read_context(all, context, server);
}

Result<ConnectionConfig> load_in_cluster(const std::string& mount) {
  const char* host = std::getenv("KUBERNETES_SERVICE_HOST");
  const char* port = std::getenv("KUBERNETES_SERVICE_PORT");
  if (host == nullptr || port == nullptr || *host == 0 || *port == 0) {
    return failed_precondition(
        "not in a cluster: KUBERNETES_SERVICE_HOST and KUBERNETES_SERVICE_PORT are not set; use a kubeconfig");
  }
  Url url;
  url.scheme = "https";
  url.host = host;
  url.port = port;
  ConnectionConfig config;
  config.server = url.text();  // an IPv6 address gets its brackets
  config.token_file = mount + "/token";
  config.ca_file = mount + "/ca.crt";
  // The namespace is a convenience.
  if (Result<std::string> ns = read_file(mount + "/namespace"); ns.is_ok()) {
    config.default_namespace = std::string(trimmed(*ns));
  }
  return config;
}

}  // namespace fairlead::kube
