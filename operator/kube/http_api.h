// The real API server over HTTP/1.1 with TLS.
//
// Limits: every call ends within its Request::timeout (connecting, retries and the answer together). A call is retried
// at most kAttemptsMax times, with backoff and jitter or after the time that the server names (Retry-After), and only
// where repeating is harmless: reads on any transient failure, writes only when certainly not executed (no connection,
// 429, 503). An answer above kResponseBytesMax is refused. At most kIdleConnectionsMax idle connections are kept, for
// at most kIdleTimeMax. A watch has a connection of its own (http_watch.h).
//
// A get of a pod's subresource "log" takes its PodLogOptions from Request::body, and answers a JSON string.
//
// Files of the configuration are read again whenever they change.
//
// Threads: call() and watch() from any thread.
#pragma once

#include <chrono>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/status.h"
#include "operator/kube/api.h"

namespace fairlead::kube {

inline constexpr int kAttemptsMax = 4;
inline constexpr std::chrono::seconds kConnectTimeout{10};  // including the TLS handshake
inline constexpr size_t kIdleConnectionsMax = 4;
inline constexpr std::chrono::seconds kIdleTimeMax{60};  // kube-apiserver closes them after 90
inline constexpr size_t kResponseBytesMax = 64u << 20;

// A credential plugin: `exec` of a kubeconfig's user (exec_api.h).
struct ExecConfig {
  std::string api_version;
  std::vector<std::string> command;  // with its arguments
  std::map<std::string, std::string> env;
  std::string install_hint;
  std::string interactive_mode;  // Never, IfAvailable, Always
  bool provide_cluster_info = false;
  Json cluster_config;  // the cluster's extension client.authentication.k8s.io/exec
};

// Where the server is and who we are. Certificates and keys are PEM texts, or files that have them, which win.
struct ConnectionConfig {
  std::string server;           // "https://10.0.0.1:6443", "http://127.0.0.1:8001"
  std::string proxy_url;        // empty: as HTTPS_PROXY and NO_PROXY say (base/http/proxy.h)
  std::string tls_server_name;  // what the server's certificate names; empty: the host in `server`
  std::string ca_pem, ca_file;  // empty: the system's roots
  std::string client_certificate_pem, client_certificate_file;
  std::string client_key_pem, client_key_file;
  std::string token, token_file;
  std::string username, password;  // sent when there is no token
  std::optional<ExecConfig> exec;  // used when there is no other credential
  bool insecure_skip_tls_verify = false;
  std::string default_namespace;  // of the context, or of the pod; may be empty
  std::string user_agent = "fairlead-operator";
};

// ---- loaders (kubeconfig.cc): kubeconfig files, merged and read as client-go does, and a pod's service account ----
// What we cannot do (auth providers, impersonation) is an error that names the field and a way out, not
// something ignored: that would silently change who we are.

// `context` empty: current-context. Paths in the file are relative to its folder. `server` replaces the cluster's
// address; with it a file needs no current-context.
Result<ConnectionConfig> load_kubeconfig(const std::string& path, const std::string& context = "",
                                         const std::string& server = "");

// The files of $KUBECONFIG, between colons. Of clusters, users and contexts with the same name, and of current-context,
// the first file's counts. Files that do not exist are left out; kNotFound: none does.
Result<ConnectionConfig> load_kubeconfig_list(const std::string& paths, const std::string& context = "",
                                              const std::string& server = "");

// The service account of the pod we run in: KUBERNETES_SERVICE_HOST and _PORT, and the mounted token, CA and namespace.
// `mount` is replaced by tests. kFailedPrecondition: we run in none.
Result<ConnectionConfig> load_in_cluster(const std::string& mount = "/var/run/secrets/kubernetes.io/serviceaccount");

// Fails on a malformed address, proxy or certificate; does not connect. Sets SIGPIPE to be ignored, unless it has a
// handler.
Result<std::unique_ptr<Api>> connect(const ConnectionConfig& config);

}  // namespace fairlead::kube
