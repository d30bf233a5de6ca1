#include "operator/kube/exec_api.h"

#include <unistd.h>

#include <limits>
#include <mutex>

#include "base/text.h"
#include "operator/kube/subprocess.h"
#include "operator/kube/yaml.h"

namespace fairlead::kube {

namespace {

struct Login {
  std::shared_ptr<Api> api;
  int64_t expires_ms = std::numeric_limits<int64_t>::max();
};

int64_t now_ms() { return std::chrono::system_clock::now().time_since_epoch() / std::chrono::milliseconds(1); }

Result<Json> cluster_info(const ConnectionConfig& config) {
  ASSIGN_OR_RETURN(const std::string ca, config.ca_file.empty() ? config.ca_pem : read_file(config.ca_file));
  Json info = {{"server", config.server}, {"config", config.exec->cluster_config}};
  if (!ca.empty()) info["certificate-authority-data"] = base64(ca);
  if (!config.tls_server_name.empty()) info["tls-server-name"] = config.tls_server_name;
  if (!config.proxy_url.empty()) info["proxy-url"] = config.proxy_url;
  if (config.insecure_skip_tls_verify) info["insecure-skip-tls-verify"] = true;
  return info;
}

Result<std::string> run_plugin(const ConnectionConfig& config) {
  const ExecConfig& exec = *config.exec;
  const bool interactive = exec.interactive_mode != "Never" && ::isatty(STDIN_FILENO) == 1;
  if (exec.interactive_mode == "Always" && !interactive)
    return failed_precondition("the plugin needs a terminal, because the kubeconfig sets interactiveMode: Always");
  Json input = {{"apiVersion", exec.api_version}, {"kind", "ExecCredential"}, {"spec", {{"interactive", interactive}}}};
  if (exec.provide_cluster_info) {
    ASSIGN_OR_RETURN(input["spec"]["cluster"], cluster_info(config));
  }
  Subprocess process{.command = exec.command, .env = exec.env, .inherit_stdin = interactive};
  process.env["KUBERNETES_EXEC_INFO"] = input.dump(-1, ' ', false, Json::error_handler_t::replace);
  Result<std::string> output = output_of(process);
  if (output.code() != Code::kNotFound) return output;
  return not_found("program not found. " +
                   (exec.install_hint.empty() ? "Install it, or correct the kubeconfig" : exec.install_hint));
}

Result<Login> log_in(ConnectionConfig config) {
  ASSIGN_OR_RETURN(const std::string output, run_plugin(config));
  const Json answer = Json::parse(output, nullptr, false);
  if (string_at(answer, {"kind"}) != "ExecCredential" ||
      string_at(answer, {"apiVersion"}) != config.exec->api_version) {
    return invalid_argument("the plugin's output is not an ExecCredential of " + config.exec->api_version + " in JSON");
  }
  config.exec.reset();
  config.token = string_at(answer, {"status", "token"});
  config.client_certificate_pem = string_at(answer, {"status", "clientCertificateData"});
  config.client_key_pem = string_at(answer, {"status", "clientKeyData"});
  if (config.token.empty() && config.client_certificate_pem.empty())
    return invalid_argument("the plugin returned neither a token nor a certificate");
  Login login;
  if (const std::string expires = string_at(answer, {"status", "expirationTimestamp"}); !expires.empty()) {
    ASSIGN_OR_RETURN(login.expires_ms, parse_time(expires));
  }
  ASSIGN_OR_RETURN(login.api, connect(config));
  return login;
}

class ExecApi : public Api {
 public:
  explicit ExecApi(ConnectionConfig config) : config_(std::move(config)) {}

  Result<Json> call(const Request& request) override {
    return authenticated<Result<Json>>([&](Api& api) { return api.call(request); });
  }
  Status watch(const Gvr& gvr, const WatchOptions& options, const WatchHandler& handler,
               std::stop_token stop) override {
    return authenticated<Status>([&](Api& api) { return api.watch(gvr, options, handler, stop); });
  }

 private:
  template <typename Answer>
  Answer authenticated(const std::function<Answer(Api&)>& send) {
    ASSIGN_OR_RETURN(const std::shared_ptr<Api> api, current(nullptr));
    Answer answer = send(*api);
    if (answer.code() != Code::kUnauthenticated) return answer;
    ASSIGN_OR_RETURN(const std::shared_ptr<Api> renewed, current(api));
    return send(*renewed);
  }

  // Threads whose requests were rejected with the same credential share one new login.
  Result<std::shared_ptr<Api>> current(const std::shared_ptr<Api>& refused) {
    std::lock_guard lock(mutex_);
    if (login_.api && login_.api != refused && now_ms() < login_.expires_ms) return login_.api;
    const Result<Login> login = log_in(config_);
    if (!login.is_ok()) {
      return Status(Code::kUnauthenticated,
                    "credential plugin " + config_.exec->command[0] + ": " + std::string(login.status().message()));
    }
    login_ = *login;
    return login_.api;
  }

  const ConnectionConfig config_;
  std::mutex mutex_;
  Login login_;  // guarded by mutex_
};

}  // namespace

std::unique_ptr<Api> make_exec_api(const ConnectionConfig& config) { return std::make_unique<ExecApi>(config); }

}  // namespace fairlead::kube
