#include "operator/local/console.h"

#include <cstdio>

#include "base/text.h"
#include "operator/local/volumes.h"

namespace fairlead::local {
namespace {

constexpr std::chrono::seconds kSteady{1};  // a start goes through a dozen shorter states that look like errors

// No namespace has a dot in its name.
std::string file_of(const Json& cluster, const std::string& suffix) {
  return kube::name_of(cluster) + "." + kube::namespace_of(cluster) + "." + suffix;
}

// Returns why a container cannot start, or "".
std::string problem_of(const Json& pod) {
  for (const char* list : {"initContainerStatuses", "containerStatuses"}) {
    for (const Json& container : at(pod, {"status", list})) {
      std::string message = string_at(container, {"state", "waiting", "message"});
      if (!message.empty()) return message;
    }
  }
  return "";
}

}  // namespace

void print_line(const std::string& text) {
  std::puts(text.c_str());
  std::fflush(stdout);
}

std::string shell_quote(const std::string& text) {
  const auto plain = [](unsigned char c) {
    return std::isalnum(c) != 0 || std::string_view("/.:_-").find(c) != std::string_view::npos;
  };
  if (std::all_of(text.begin(), text.end(), plain)) return text;
  return "'" + replace_all(text, "'", "'\\''") + "'";
}

void Console::add_client_files(const Json& cluster, Files& files) const {
  const kube::ObjectKey key{kube::namespace_of(cluster), kube::name_of(cluster) + "-client"};
  const ObjectPtr service = server_.find(kube::gvr::kServices, key), secret = server_.find(kube::gvr::kSecrets, key);
  if (!service) return;
  const std::string protocol = string_at(cluster, {"status", "intent", "target", "protocols", "clients"});
  const bool tls = protocol == "HTTPS";
  const std::string url = (tls ? "https://" : "http://") + string_at(*service, {"spec", "clusterIP"}) + ":2379";
  std::string& script = files[file_of(cluster, "env")] = "export ETCDCTL_ENDPOINTS=" + shell_quote(url) + "\n";
  const Files data = tls && secret ? data_of(*secret) : Files();
  for (const auto& [variable, name] :
       Files{{"ETCDCTL_CACERT", "ca.crt"}, {"ETCDCTL_CERT", "tls.crt"}, {"ETCDCTL_KEY", "tls.key"}}) {
    if (data.contains(name)) {
      files[file_of(cluster, name)] = data.at(name);
      script += "export " + variable + "=" + shell_quote(node_.client_config_dir() / file_of(cluster, name)) + "\n";
    } else {
      script += "unset " + variable + "\n";
    }
  }
}

std::string Console::state_of(const Json& cluster) const {
  const Json& ready = condition_of(cluster, "Ready");
  if (ready.is_null()) return "";
  if (is_ready(cluster))
    return "Ready. For fairleadctl: source " + shell_quote(node_.client_config_dir() / file_of(cluster, "env"));
  return string_at(ready, {"reason"}) + ": " + string_at(ready, {"message"});
}

std::map<std::string, std::string> Console::states() const {
  std::map<std::string, std::string> all;
  for (const ObjectPtr& cluster : server_.all(kClusters)) {
    all["cluster " + kube::key_of(*cluster).to_string()] = state_of(*cluster);
  }
  for (const ObjectPtr& pod : server_.all(kube::gvr::kPods)) {
    all["pod " + kube::key_of(*pod).to_string()] = problem_of(*pod);
  }
  return all;
}

Status Console::step() {
  std::map<std::string, std::string> now = states();  // first, so that the files are at least as new as the lines
  Files files;
  for (const ObjectPtr& cluster : server_.all(kClusters)) add_client_files(*cluster, files);
  Status written = sync_files(node_.client_config_dir(), files_, files);
  for (const auto& [name, state] : now) {
    ObservedState& seen = observed_[name];
    if (std::exchange(seen.state, state) != state) seen.since = Clock::now();
    if (Clock::now() - seen.since < kSteady || std::exchange(seen.printed, state) == state || state.empty()) continue;
    print_line(kube::format_time(server_.time_ms()) + " " + name + ": " + state);
  }
  std::erase_if(observed_, [&](const auto& entry) { return !now.contains(entry.first); });
  return written;
}

}  // namespace fairlead::local
