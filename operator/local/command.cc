#include "operator/local/command.h"

#include <map>
#include <optional>
#include <set>

#include "base/join.h"
#include "base/text.h"

namespace fairlead::local {
namespace {

using Words = std::vector<std::string>;
using Variables = std::map<std::string, std::string>;

// Unlike the directory's own path, this has no character that means something in a URL or a list.
const std::string kRoot = "/proc/self/cwd";
constexpr size_t kMessageBytesMax = 4096, kLogTailBytesMax = 2048;  // as kubelet
constexpr size_t kWordBytesMax = 128 << 10;                         // as execve(2)

// ---- what may run ----

Result<Path> program_of(const Sandbox& sandbox, const Json& container, const Words& words) {
  if (sandbox.is_operator) return sandbox.node.operator_program;
  const std::string image = string_at(container, {"image"});
  if (!image.substr(image.rfind('/') + 1).starts_with("fairlead")) {
    return Status(Code::kPermissionDenied, "local mode runs only Fairlead's image, not " + image);
  }
  const std::string& name = words.front();
  if (name == "fairlead" || name == "etcd") return sandbox.node.bin_directory / "fairlead";
  if (name != "fairleadctl" && name != "etcdctl" && name != "etcdutl") {
    return Status(Code::kPermissionDenied, "local mode runs only fairlead and fairleadctl, not " + name);
  }
  // `lock` and `watch` are excluded, because they execute their arguments.
  static const std::set<std::string> kCommands = {"snapshot", "get",    "put",       "del",        "endpoint",
                                                  "member",   "status", "replicate", "switchover", "promote"};
  if (words.size() > 1 && kCommands.contains(words[1])) return sandbox.node.bin_directory / "fairleadctl";
  return Status(Code::kPermissionDenied, "local mode runs only the commands " + join(kCommands, ", ") + " of " + name +
                                             "; the command must come before any flag");
}

// Only variables that Fairlead reads are passed, because LD_PRELOAD, OPENSSL_CONF and many others load code.
bool is_passed_on(const std::string& name) {
  static const std::set<std::string> kNames = {"TMPDIR",   "SSL_CERT_FILE", "HTTP_PROXY",  "HTTPS_PROXY",
                                               "NO_PROXY", "http_proxy",    "https_proxy", "no_proxy"};
  return name.starts_with("ETCD") || name.starts_with("AWS_") || name.starts_with("FAIRLEADCTL_") ||
         kNames.contains(name);
}

// ---- variables and arguments ----

// $(NAME) as Kubernetes expands it: $$ is one $, and an unknown name stays.
Result<std::string> expand(const std::string& text, const Variables& variables) {
  std::string out;
  for (size_t i = 0; i < text.size(); i++) {
    const size_t end = text.compare(i, 2, "$(") == 0 ? text.find(')', i) : std::string::npos;
    const auto found = end == std::string::npos ? variables.end() : variables.find(text.substr(i + 2, end - i - 2));
    if (found != variables.end()) {
      out += found->second;
      i = end;
    } else {
      out += text[i];
      if (text.compare(i, 2, "$$") == 0) i++;
    }
    if (out.size() > kWordBytesMax) return invalid_argument("an argument or variable is longer than 128 KiB");
  }
  return out;
}

Result<std::string> field_of(const Sandbox& sandbox, const std::string& path) {
  if (path == "status.podIP") return sandbox.ip;
  if (path == "spec.nodeName") return std::string(kNodeName);
  return metadata_field(*sandbox.pod, path);
}

Status set_from_key(const Sandbox& sandbox, const kube::Gvr& gvr, const Json& reference, const std::string& name,
                    Variables& variables) {
  const std::string object_name = string_at(reference, {"name"}), key = string_at(reference, {"key"});
  const ObjectPtr object = sandbox.server.find(gvr, {kube::namespace_of(*sandbox.pod), object_name});
  const Files data = object ? data_of(*object) : Files();
  if (data.contains(key)) variables[name] = data.at(key);
  if (data.contains(key) || bool_at(reference, {"optional"})) return {};
  return not_found(gvr.resource + " \"" + object_name + "\" " + (object ? "has no key " + key : "not found"));
}

Status set_variable(const Sandbox& sandbox, const Json& variable, Variables& variables) {
  const std::string name = string_at(variable, {"name"});
  const Json& from = at(variable, {"valueFrom"});
  if (from.contains("secretKeyRef")) {
    return set_from_key(sandbox, kube::gvr::kSecrets, from["secretKeyRef"], name, variables);
  }
  if (from.contains("configMapKeyRef")) {
    return set_from_key(sandbox, kube::gvr::kConfigMaps, from["configMapKeyRef"], name, variables);
  }
  if (from.contains("resourceFieldRef")) return {Code::kUnimplemented, "local mode does not support resourceFieldRef"};
  ASSIGN_OR_RETURN(variables[name], from.is_null() ? expand(string_at(variable, {"value"}), variables)
                                                   : field_of(sandbox, string_at(from, {"fieldRef", "fieldPath"})));
  return {};
}

Result<Variables> variables_of(const Sandbox& sandbox, const Json& container) {
  // These match the variables in the Dockerfile.
  Variables variables = {{"ETCD_DATA_DIR", "/var/lib/fairlead/data"},
                         {"ETCD_LISTEN_CLIENT_URLS", "http://0.0.0.0:2379"},
                         {"ETCD_LISTEN_PEER_URLS", "http://0.0.0.0:2380"},
                         {"ETCD_ADVERTISE_CLIENT_URLS", "http://0.0.0.0:2379"},
                         {"TMPDIR", kRoot}};
  for (const Json& variable : at(container, {"env"})) RETURN_IF_ERROR(set_variable(sandbox, variable, variables));
  return variables;
}

Result<Words> words_of(const Json& container, const Variables& variables) {
  Words words;
  if (at(container, {"command"}).empty()) words.emplace_back("fairlead");  // the image's entry point
  for (const char* list : {"command", "args"}) {
    for (const Json& word : at(container, {list})) {
      ASSIGN_OR_RETURN(words.emplace_back(), expand(text_of(word), variables));
    }
  }
  return words;
}

// ---- paths ----

Path root_of(const Sandbox& sandbox, const Json& container) {
  return sandbox.node.pod_dir(*sandbox.pod) / "roots" / string_at(container, {"name"});
}

std::string message_path(const Json& container) {
  const std::string path = string_at(container, {"terminationMessagePath"});
  return path.empty() ? "/dev/termination-log" : path;
}

bool is_below(std::string_view text, std::string_view path) {
  return text.starts_with(path) && (text.size() == path.size() || text[path.size()] == '/' || text[path.size()] == ',');
}

Status add_mount_path(const std::string& path, Words& paths) {
  const Words parts = split(path, '/');
  if (!path.starts_with('/') || !std::all_of(parts.begin() + 1, parts.end(), is_file_name)) {
    return invalid_argument("mount path \"" + path + "\" must be absolute, normalized and use only [A-Za-z0-9._/-]");
  }
  for (const std::string& other : paths) {
    if (is_below(path, other) || is_below(other, path)) {
      return {Code::kUnimplemented, "local mode does not support nested mounts: " + path + " and " + other};
    }
  }
  paths.push_back(path);
  return {};
}

// A fresh root for each start, as a container has. Returns the paths that are in it.
Result<Words> mount(const Sandbox& sandbox, const Json& container, Launch& launch) {
  const std::string root = launch.directory;
  remove_tree(root);
  launch.writable = {root};
  Words paths;
  RETURN_IF_ERROR(add_mount_path(message_path(container), paths));
  RETURN_IF_ERROR(write_file(root + paths.back(), ""));
  for (const Json& spec : at(container, {"volumeMounts"})) {
    const Volumes::Volume* volume = sandbox.volumes.find(string_at(spec, {"name"}));
    if (volume == nullptr) return not_found("the pod has no volume " + string_at(spec, {"name"}));
    if (spec.contains("subPath") || spec.contains("subPathExpr")) {
      return Status(Code::kUnimplemented, "local mode does not support subPath");
    }
    RETURN_IF_ERROR(add_mount_path(string_at(spec, {"mountPath"}), paths));
    RETURN_IF_ERROR(write_link(root + paths.back(), volume->path));
    if (volume->writable && !bool_at(spec, {"readOnly"})) launch.writable.push_back(volume->path);
  }
  paths.emplace_back("/var/lib/fairlead");  // the image's volume; this machine's may hold a real member
  return paths;
}

std::string translate(std::string_view word, const Words& paths, const std::string& ip) {
  std::string out;
  for (size_t i = 0; i < word.size(); i++) {
    const bool begins = out.empty() || out.ends_with('=') || out.ends_with(',') || out.ends_with("file://");
    const auto is_here = [&](const std::string& path) { return is_below(word.substr(i), path); };
    if (begins && std::any_of(paths.begin(), paths.end(), is_here)) out += kRoot;
    out += word[i];
  }
  for (const char* wildcard : {"//0.0.0.0:", "//[::]:"}) out = replace_all(out, wildcard, "//" + ip + ":");
  return replace_all(out, "--listen-metrics=:", "--listen-metrics=" + ip + ":");
}

Status check_supported(const Json& container) {
  if (!is_file_name(string_at(container, {"name"})))
    return invalid_argument("invalid container name: use only letters, digits, '-', '_' and '.'");
  for (const std::string field : {"envFrom", "lifecycle", "restartPolicy", "workingDir"}) {
    if (container.contains(field))
      return {Code::kUnimplemented, "local mode does not support " + field + " for containers"};
  }
  for (const std::string probe : {"startupProbe", "readinessProbe", "livenessProbe"}) {
    const Json& get = at(container, {probe, "httpGet"});
    if (container.contains(probe) && (get.is_null() || get.contains("host") || string_at(get, {"scheme"}) == "HTTPS")) {
      return {Code::kUnimplemented, probe + ": local mode supports only httpGet with plain HTTP to the pod's address"};
    }
  }
  return {};
}

}  // namespace

Result<Launch> prepare_launch(const Sandbox& sandbox, const Json& container) {
  RETURN_IF_ERROR(check_supported(container));
  ASSIGN_OR_RETURN(const Variables variables, variables_of(sandbox, container));
  ASSIGN_OR_RETURN(const Words words, words_of(container, variables));
  Launch launch;
  ASSIGN_OR_RETURN(launch.program, program_of(sandbox, container, words));
  launch.directory = root_of(sandbox, container);
  launch.log = sandbox.node.log_file(*sandbox.pod, string_at(container, {"name"}));
  ASSIGN_OR_RETURN(const Words paths, mount(sandbox, container, launch));
  for (const std::string& word : words) launch.arguments.push_back(translate(word, paths, sandbox.ip));
  launch.environment = {"FAIRLEAD_LOCAL_NAMES=" + sandbox.node.dns_dir().string(),
                        "FAIRLEAD_LOCAL_SEARCH=." + kube::namespace_of(*sandbox.pod) + ".svc",
                        "GRPC_DNS_RESOLVER=native"};  // its default, c-ares, does not call getaddrinfo
  for (const auto& [name, value] : variables) {
    if (is_passed_on(name)) launch.environment.push_back(name + "=" + translate(value, paths, sandbox.ip));
  }
  if (sandbox.is_operator) launch.arguments.push_back("--kubeconfig=" + sandbox.node.kubeconfig().string());
  return launch;
}

bool only_changes_owner(const Json& container) {
  const Json& command = at(container, {"command"});
  return !command.empty() && text_of(command.front()) == "/bin/chown";
}

std::string termination_message(const Sandbox& sandbox, const Json& container, int exit_code) {
  std::string text = read_tail(root_of(sandbox, container) += message_path(container), kMessageBytesMax);
  if (text.empty() && exit_code != 0 && string_at(container, {"terminationMessagePolicy"}) == "FallbackToLogsOnError") {
    text = read_tail(sandbox.node.log_file(*sandbox.pod, string_at(container, {"name"})), kLogTailBytesMax);
  }
  return valid_utf8(replace_all(text, kRoot, ""));
}

}  // namespace fairlead::local
