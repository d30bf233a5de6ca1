// The ui command. It runs `kubectl port-forward` to one member, and to the next one when that fails.
#include <fcntl.h>
#include <unistd.h>

#include <atomic>
#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <iostream>
#include <mutex>
#include <thread>

#include "base/text.h"
#include "operator/kube/subprocess.h"
#include "operator/kubectl/console_proxy.h"
#include "operator/kubectl/target.h"

namespace fairlead::kubectl {
namespace {

// These are shared with the proxy's threads and the signal handler.
std::mutex forwarded_mutex;
std::string forwarded_address;  // empty while there is no port forward
std::atomic<bool> forward_failed = false, interrupted = false;

void set_forwarded_address(std::string address) {
  const std::lock_guard lock(forwarded_mutex);
  forwarded_address = std::move(address);
  forward_failed = false;
}

// Returns options without a CA if the cluster does not use TLS.
Result<http::Options> console_tls(const Target& target, const UiOptions& options) {
  if (const Json& spec = at(target.cluster, {"spec", "tls"}); spec.is_null() || string_at(spec, {"mode"}) == "Off") {
    if (!options.tls_secret.empty()) return invalid_argument("the cluster does not use TLS; omit --tls-secret");
    return http::Options();
  }
  const std::string name = options.tls_secret.empty() ? target.name + "-client" : options.tls_secret;
  ASSIGN_OR_RETURN(const Json secret, target.api.get(kube::gvr::kSecrets, {target.ns, name}));
  const auto pem = [&](const char* key) {
    return http::Pem{.text = decode_base64(string_at(secret, {"data", key})).value_or("")};
  };
  http::Options tls{.ca = pem("ca.crt"),
                    .certificate = pem("tls.crt"),
                    .key = pem("tls.key"),
                    .server_name = target.name + "-client." + target.ns + ".svc"};
  if (tls.ca.empty() || tls.certificate.empty() || tls.key.empty())
    return invalid_argument("the Secret " + name + " lacks ca.crt, tls.crt or tls.key; name another with --tls-secret");
  return tls;
}

// Prefers ready members. The others can still show why the cluster is unavailable.
Result<std::string> console_pod(const Target& target, size_t attempt) {
  ASSIGN_OR_RETURN(const Json cluster, target.api.get(kClusters, {target.ns, target.name}));
  std::vector<std::string> ready, others;
  for (const Json& member : at(cluster, {"status", "members"}))
    (bool_at(member, {"ready"}) ? ready : others).push_back(string_at(member, {"name"}));
  const std::vector<std::string>& pods = ready.empty() ? others : ready;
  if (pods.empty()) return unavailable("the cluster has no members; run 'kubectl fairlead why'");
  return pods[attempt % pods.size()];
}

// Local mode has no port forwarding, but its pods listen on loopback addresses. Returns "" for a real pod.
std::string local_pod_ip(const Target& target, const std::string& name) {
  if (!target.server.starts_with("http://")) return "";
  const Result<Json> pod = target.api.get(kube::gvr::kPods, {target.ns, name});
  const std::string ip = pod.is_ok() ? string_at(*pod, {"status", "podIP"}) : "";
  return ip.starts_with("127.") ? ip : "";
}

// Runs until the port forward fails or the user interrupts it.
Status forward_port(const Target& target, const ConnectionOptions& o, size_t attempt,
                    const std::function<void()>& on_ready) {
  ASSIGN_OR_RETURN(const std::string pod, console_pod(target, attempt));
  bool ready = false;
  const auto connect = [&](const std::string& address) {
    ready = true;
    set_forwarded_address(address);
    std::cerr << "Forwarding to " << pod << ". Press Ctrl-C to stop.\n";
    on_ready();
  };
  if (const std::string ip = local_pod_ip(target, pod); !ip.empty()) {
    connect(ip + ":2379");
    while (!interrupted && !forward_failed) std::this_thread::sleep_for(std::chrono::milliseconds(100));
    return unavailable(pod + " does not respond");
  }
  kube::Subprocess kubectl{
      .command = {"kubectl", "port-forward", "--address=127.0.0.1", "--namespace=" + target.ns, "pod/" + pod, ":2379"},
      .timeout = std::chrono::days(365)};
  for (const auto& [flag, value] : {std::pair{"--kubeconfig=", o.kubeconfig},
                                    {"--context=", o.context},
                                    {"--server=", o.server},
                                    {"--token=", o.token},
                                    {"--certificate-authority=", o.certificate_authority}})
    if (!value.empty()) kubectl.command.push_back(flag + value);
  kubectl.on_poll = [&](std::string& output) {
    // The first line is "Forwarding from 127.0.0.1:PORT -> 2379".
    const size_t begin = output.find("127.0.0.1:"), end = output.find(" ->", begin);
    if (!ready && end != std::string::npos) connect(output.substr(begin, end - begin));
    if (ready) output.clear();
    return !interrupted && !forward_failed;
  };
  const Status ended = kube::output_of(kubectl).status();
  return unavailable("kubectl port-forward to " + pod + ": " + std::string(ended.is_ok() ? "ended" : ended.message()));
}

// Other users can read command lines, so the browser gets a private file that redirects to the URL. Returns its path.
std::string open_browser(const std::string& url) {
  if (std::getenv("DISPLAY") == nullptr && std::getenv("WAYLAND_DISPLAY") == nullptr) return "";
  constexpr std::string_view kSuffix = ".html";
  std::error_code ignored;
  std::string path = std::filesystem::temp_directory_path(ignored) / ("fairlead-ui-XXXXXX" + std::string(kSuffix));
  const int fd = mkostemps(path.data(), kSuffix.size(), O_CLOEXEC);
  if (fd < 0) return "";
  const std::string page = "<!doctype html><meta http-equiv=refresh content='0;url=" + url + "'>\n";
  if (write(fd, page.data(), page.size()) == static_cast<ssize_t>(page.size()))
    std::ignore = kube::output_of({.command = {"sh", "-c", "xdg-open \"$0\" >/dev/null 2>&1 &", path}});
  close(fd);
  return path;
}

}  // namespace

Result<Exit> ui(const Target& target, const Options& options) {
  constexpr size_t kFirstAttemptsMax = 3;
  ASSIGN_OR_RETURN(const http::Options tls, console_tls(target, options.ui));
  const auto upstream = [scheme = std::string(tls.ca.empty() ? "http" : "https")] {
    const std::lock_guard lock(forwarded_mutex);
    return forwarded_address.empty() ? "" : scheme + "://" + forwarded_address;
  };
  const auto on_failure = [upstream](const std::string& used, const std::string& error) {
    if (used == upstream() && !forward_failed.exchange(true)) std::cerr << "warning: " + error + "\n";
  };
  ASSIGN_OR_RETURN(const std::string url, start_console_proxy(options.ui.port, {tls, upstream, on_failure}));
  for (const int number : {SIGINT, SIGTERM, SIGHUP}) std::signal(number, [](int) { interrupted = true; });
  std::signal(SIGPIPE, SIG_IGN);
  bool announced = false;
  std::string redirect_file;
  for (size_t attempt = 0; !interrupted; ++attempt) {
    Status ended = forward_port(target, options.connection, attempt, [&] {
      if (std::exchange(announced, true)) return;
      std::cout << url << std::endl;
      if (options.ui.open) redirect_file = open_browser(url);
    });
    set_forwarded_address("");
    if (interrupted) break;
    if (!announced && attempt + 1 == kFirstAttemptsMax) return ended;
    if (!announced) continue;
    std::cerr << "warning: " << ended.message() << "; reconnecting\n";
    std::this_thread::sleep_for(std::chrono::seconds(1));
  }
  if (!redirect_file.empty()) unlink(redirect_file.c_str());
  std::_Exit(0);  // The proxy's threads must not see static objects being destroyed.
}

}  // namespace fairlead::kubectl
