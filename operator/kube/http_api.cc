#include "operator/kube/http_api.h"

#include <algorithm>
#include <csignal>
#include <mutex>
#include <random>
#include <thread>
#include <utility>
#include <vector>

#include "base/http/proxy.h"
#include "base/text.h"
#include "operator/kube/backoff.h"
#include "operator/kube/exec_api.h"
#include "operator/kube/http_request.h"
#include "operator/kube/http_status.h"
#include "operator/kube/http_watch.h"
#include "operator/kube/reloaded_file.h"
#include "operator/kube/tls.h"

namespace fairlead::kube {

namespace {

using std::chrono::milliseconds;
using std::chrono::steady_clock;

constexpr size_t kListItemsMax = 200'000;
constexpr BackoffOptions kRetryBackoff{milliseconds(50), milliseconds(2'000)};

using SteadyTime = steady_clock::time_point;
using SharedOptions = std::shared_ptr<const http::Options>;

milliseconds until(SteadyTime deadline) {
  return std::max(std::chrono::duration_cast<milliseconds>(deadline - steady_clock::now()), milliseconds(0));
}

// Keeps clients with open connections between requests. Thread-safe.
class ClientPool {
 public:
  http::Response send(const SharedOptions& options, const http::Request& request) {
    std::unique_ptr<http::Client> client = take(options);
    http::Response response = client->send(request);
    std::lock_guard lock(mutex_);
    if (response.ok() && idle_.size() < kIdleConnectionsMax)
      idle_.push_back({std::move(client), options, steady_clock::now()});
    return response;
  }

 private:
  std::unique_ptr<http::Client> take(const SharedOptions& options) {
    std::lock_guard lock(mutex_);
    const SteadyTime oldest = steady_clock::now() - kIdleTimeMax;
    std::erase_if(idle_, [&](const Idle& i) { return i.since < oldest || i.options != options; });
    if (idle_.empty()) return std::make_unique<http::Client>(*options);
    std::unique_ptr<http::Client> client = std::move(idle_.back().client);
    idle_.pop_back();
    return client;
  }

  struct Idle {
    std::unique_ptr<http::Client> client;
    SharedOptions options;
    SteadyTime since;
  };
  std::mutex mutex_;
  std::vector<Idle> idle_;  // guarded by mutex_
};

class HttpApi : public Api {
 public:
  HttpApi(const ConnectionConfig& config, const Url& server, std::string proxy)
      : config_(config),
        server_(server),
        proxy_(std::move(proxy)),
        tls_(config, server),
        token_file_(config.token_file),
        random_(std::random_device{}()) {}

  // Reports invalid certificates and keys at startup.
  Status check() { return tls_.current().status(); }

  Result<Json> call(const Request& request) override;
  Status watch(const Gvr& gvr, const WatchOptions& options, const WatchHandler& handler, std::stop_token stop) override;

 private:
  Result<std::string> authorization();
  Result<http::Request> prepare(std::string_view method, const std::string& target);
  Result<Json> attempt(const Request& request, const std::string& continue_token, SteadyTime deadline);
  Result<Json> exchange(const Request& request, const std::string& continue_token, SteadyTime deadline);
  Result<Json> list_pages(const Request& request, SteadyTime deadline);

  const ConnectionConfig config_;
  const Url server_;
  const std::string proxy_;
  TlsSource tls_;
  ClientPool pool_;
  std::mutex mutex_;
  ReloadedFile token_file_;  // guarded by mutex_
  std::mt19937_64 random_;   // guarded by mutex_
};

Result<std::string> HttpApi::authorization() {
  std::string token = config_.token;
  if (!config_.token_file.empty()) {
    std::lock_guard lock(mutex_);
    ASSIGN_OR_RETURN(token, token_file_.text());
    token.erase(token.find_last_not_of(" \t\r\n") + 1);
  }
  if (!token.empty()) return "Bearer " + token;
  return config_.username.empty() ? "" : "Basic " + base64(config_.username + ":" + config_.password);
}

Result<http::Request> HttpApi::prepare(std::string_view method, const std::string& target) {
  http::Request request;
  request.method = method;
  request.url = server_.text() + target;
  request.proxy = proxy_;
  request.headers = {{"Accept", "application/json"}, {"User-Agent", config_.user_agent}, {"Expect", ""}};
  ASSIGN_OR_RETURN(std::string who, authorization());
  if (!who.empty()) request.headers.emplace("Authorization", std::move(who));
  return request;
}

Result<Json> HttpApi::attempt(const Request& r, const std::string& continue_token, SteadyTime deadline) {
  ASSIGN_OR_RETURN(http::Request request, prepare(method_of(r.verb), target_of(r, continue_token)));
  ASSIGN_OR_RETURN(const SharedOptions options, tls_.current());
  request.deadline = deadline;
  request.response_bytes_max = kResponseBytesMax;
  const std::string body = is_write(r.verb) ? body_of(r) : "";
  Status permitted;
  if (is_write(r.verb)) {
    request.headers.emplace("Content-Type", content_type_of(r.verb));
    request.body = body;
    request.at_most_once = true;  // An abandoned write must not arrive later, when another operator may be the leader.
    if (r.permit) request.before_send = [&] { return (permitted = r.permit()).is_ok(); };
  }
  http::Response response = pool_.send(options, request);
  RETURN_IF_ERROR(permitted);
  if (!response.ok()) {
    const std::string what = std::string(verb_name(r.verb)) + " " + r.gvr.to_string() + " " + r.key.to_string() + ": " +
                             server_.host_port() + ": " + response.error_text;
    if (response.error == http::Error::kTooLarge) return internal_error(what);
    if (!response.sent) return unavailable(what);
    return Status(Code::kDeadlineExceeded, what + (is_write(r.verb) ? "; it may have been executed" : ""));
  }
  if (response.status < 300 && is_log(r)) return Json(std::move(response.body));
  Json answer = Json::parse(response.body, nullptr, false);
  const bool readable = !answer.is_discarded();
  if (response.status < 300) return readable ? Result<Json>(answer) : internal_error("the response is not valid JSON");
  return status_from_answer(response.status, readable ? answer : Json(), response.body, response.header("retry-after"));
}

Result<Json> HttpApi::exchange(const Request& r, const std::string& continue_token, SteadyTime deadline) {
  uint64_t seed = 0;
  {
    std::lock_guard lock(mutex_);
    seed = random_();
  }
  Backoff backoff(kRetryBackoff, seed);
  for (int attempts = 1;; attempts++) {
    Result<Json> answer = attempt(r, continue_token, deadline);
    const Status status = answer.status();
    const bool harmless = !is_write(r.verb) || !outcome_unknown(status);
    if (!is_transient(status) || !harmless) return answer;
    const milliseconds asked = retry_after(status).value_or(milliseconds(0));
    if (asked.count() > 0 && asked >= until(deadline)) {
      return Status(Code::kResourceExhausted, std::string(status.message()));
    }
    const milliseconds wait = std::max(backoff.next(), asked);
    if (attempts >= kAttemptsMax || until(deadline) <= wait) return answer;
    std::this_thread::sleep_for(wait);
  }
}

// Items of typed lists come without apiVersion and kind; the list's own say what they are.
void complete_items(Json& page) {
  std::string kind = string_at(page, {"kind"});
  if (kind.ends_with("List")) kind.resize(kind.size() - 4);
  const std::string api_version = string_at(page, {"apiVersion"});
  if (!page.contains("items") || !page["items"].is_array()) page["items"] = Json::array();
  for (Json& item : page["items"]) {
    if (!item.is_object()) continue;
    if (!item.contains("apiVersion")) item["apiVersion"] = api_version;
    if (!item.contains("kind")) item["kind"] = kind;
  }
}

Result<Json> HttpApi::list_pages(const Request& r, SteadyTime deadline) {
  Request page_request = r;
  Json all;
  std::string token;
  while (true) {
    Result<Json> page = exchange(page_request, token, deadline);
    if (page.code() == Code::kOutOfRange && !token.empty()) {
      page_request.limit = 0;  // history went while we were paging: all at once, afresh
      token.clear();
      all = Json();
      continue;
    }
    RETURN_IF_ERROR(page.status());
    complete_items(*page);
    token = string_at(*page, {"metadata", "continue"});
    if (all.is_null()) {
      all = std::move(*page);
    } else {
      for (Json& item : (*page)["items"]) all["items"].push_back(std::move(item));
      all["metadata"]["resourceVersion"] = resource_version_of(*page);
    }
    if (all["items"].size() > kListItemsMax) {
      return Status(Code::kResourceExhausted, "list " + r.gvr.to_string() + ": more than 200000 objects");
    }
    if (token.empty() || (r.first_page_only && !all["items"].empty())) return all;
  }
}

Result<Json> HttpApi::call(const Request& request) {
  const SteadyTime deadline = steady_clock::now() + request.timeout;
  if (request.verb == Verb::kList) return list_pages(request, deadline);
  if (request.verb != Verb::kCreate && request.key.name.empty()) {
    return invalid_argument(std::string(verb_name(request.verb)) +
                            ": the resource name is empty");  // would address the collection
  }
  return exchange(request, "", deadline);
}

Status HttpApi::watch(const Gvr& gvr, const WatchOptions& options, const WatchHandler& handler, std::stop_token stop) {
  if (stop.stop_requested()) return Status(Code::kCancelled, "watch " + gvr.to_string() + ": stopped");
  ASSIGN_OR_RETURN(http::Request request, prepare("GET", watch_target(gvr, options)));
  ASSIGN_OR_RETURN(const SharedOptions tls, tls_.current());
  http::Client client(*tls);
  return watch_events(client, std::move(request), gvr, options, handler, stop);
}

bool has_credential(const ConnectionConfig& config) {
  return !config.token.empty() || !config.token_file.empty() || !config.username.empty() ||
         !config.client_certificate_pem.empty() || !config.client_certificate_file.empty();
}

// OpenSSL and httplib write without MSG_NOSIGNAL: a server that went away would end the process.
void ignore_sigpipe() {
  struct sigaction current {};
  if (sigaction(SIGPIPE, nullptr, &current) == 0 && current.sa_handler == SIG_DFL) std::signal(SIGPIPE, SIG_IGN);
}

}  // namespace

Result<std::unique_ptr<Api>> connect(const ConnectionConfig& config) {
  ignore_sigpipe();
  Result<Url> server = parse_url(config.server);
  if (!server.is_ok() || (server->scheme != "http" && server->scheme != "https") || server->host.empty() ||
      server->port == "0")
    return invalid_argument("invalid server address '" + config.server + "': expected http(s)://host[:port]");
  while (server->path.ends_with('/')) server->path.pop_back();
  ASSIGN_OR_RETURN(std::string proxy, http::select_proxy(*server, config.proxy_url));
  // libcurl would also pass the TLS context of such a proxy to TlsSource, which requires the API server's name.
  if (proxy.starts_with("https:"))
    return Status(Code::kUnimplemented,
                  "https:// proxies are not supported; use the proxy's http:// or socks5:// address");
  RETURN_IF_ERROR(http::load_library());
  auto api = std::make_unique<HttpApi>(config, *server, std::move(proxy));
  RETURN_IF_ERROR(api->check());
  if (config.exec && !has_credential(config)) return make_exec_api(config);
  return std::unique_ptr<Api>(std::move(api));
}

}  // namespace fairlead::kube
