// The only file of this folder that includes httplib.h (it is heavy to compile).

#include "operator/apiserver/http_front.h"

#include <httplib.h>

#include <atomic>
#include <deque>
#include <map>
#include <mutex>
#include <thread>

#include "base/text.h"

namespace fairlead::apisim {

using kube::at;
using kube::string_at;
using std::chrono::milliseconds;

namespace {

constexpr size_t kOpenListsMax = 64;     // paged lists that can be continued
constexpr milliseconds kStreamPoll{50};  // how soon an open watch notices stop()
constexpr int64_t kWatchDefaultS = 1800;
constexpr size_t kBodyBytesMax = 3u << 20;  // kube-apiserver's limit
// httplib compresses application/json and text/* for clients that accept it, and that holds a stream's data back.
constexpr const char* kWatchType = "application/json;stream=watch";
constexpr const char* kStreamType = "application/octet-stream";

struct HttpError {
  int code;
  const char* reason;
};

// The other direction of operator/kube/http_status.cc, written by itself.
HttpError http_error_of(const Status& status) {
  switch (status.code()) {
    case Code::kNotFound:
      return {404, "NotFound"};
    case Code::kAlreadyExists:
      return {409, "AlreadyExists"};
    case Code::kAborted:
      return {409, "Conflict"};
    case Code::kOutOfRange:
      return {410, "Expired"};
    case Code::kInvalidArgument: {
      const bool about_fields = status.message().find(" is invalid: ") != std::string_view::npos;
      return about_fields ? HttpError{422, "Invalid"} : HttpError{400, "BadRequest"};
    }
    case Code::kPermissionDenied:
      return {403, "Forbidden"};
    case Code::kUnauthenticated:
      return {401, "Unauthorized"};
    case Code::kUnimplemented:
      return {405, "MethodNotAllowed"};
    case Code::kResourceExhausted:
      return {429, "TooManyRequests"};
    case Code::kUnavailable:
      return {503, "ServiceUnavailable"};
    case Code::kDeadlineExceeded:
      return {504, "Timeout"};
    default:
      return {500, "InternalError"};
  }
}

Json status_object(const Status& status) {
  const HttpError error = http_error_of(status);
  return {{"apiVersion", "v1"},
          {"kind", "Status"},
          {"metadata", Json::object()},
          {"status", "Failure"},
          {"message", std::string(status.message())},
          {"reason", error.reason},
          {"code", error.code}};
}

void answer_error(httplib::Response& response, const Status& status) {
  response.status = http_error_of(status).code;
  if (response.status == 429) response.set_header("Retry-After", "1");
  response.set_content(status_object(status).dump(), "application/json");
}

// /api/v1/... or /apis/GROUP/VERSION/..., then [namespaces/NS/]RESOURCE[/NAME[/SUBRESOURCE]].
Result<Request> parse_target(const Server& server, const std::string& path) {
  std::vector<std::string> parts = split(path, '/');
  std::erase(parts, "");
  const Status unknown = not_found("the server could not find the requested resource " + path);
  if (parts.size() < 2 || (parts[0] != "api" && parts[0] != "apis")) return unknown;
  size_t i = 1;
  const std::string group = parts[0] == "apis" ? parts[i++] : "";
  if (i >= parts.size()) return unknown;
  const std::string version = parts[i++];
  Request request;
  // "namespaces/NAME" alone is the namespace itself
  if (i + 2 < parts.size() && parts[i] == "namespaces") {
    request.key.ns = parts[i + 1];
    i += 2;
  }
  if (i >= parts.size()) return unknown;
  const auto info = server.find_resource(group, version, parts[i++]);
  if (!info) return unknown;
  request.gvr = info->gvr;
  if (i < parts.size()) request.key.name = parts[i++];
  if (i < parts.size()) request.subresource = parts[i++];
  if (i != parts.size()) return unknown;
  return request;
}

HttpRequest read_request(const httplib::Request& http, int server_port) {
  HttpRequest request;
  request.method = http.method;
  request.path = http.path;
  request.body = http.body;
  request.params = {http.params.begin(), http.params.end()};
  for (const auto& [name, value] : http.headers) request.headers.emplace(lower_case(name), value);
  request.client_address = http.remote_addr;
  request.client_port = http.remote_port;
  request.server_port = server_port;
  return request;
}

int64_t number_param(const HttpRequest& http, const char* name, int64_t otherwise) {
  if (!http.params.contains(name)) return otherwise;
  return std::atoll(http.param(name).c_str());
}

Status read_delete_options(const Json& body, Request& request) {
  if (body.is_null()) return {};
  if (const std::string uid = string_at(body, {"preconditions", "uid"}); !uid.empty()) request.uid = uid;
  if (const std::string v = string_at(body, {"preconditions", "resourceVersion"}); !v.empty())
    request.expected_resource_version = v;
  if (at(body, {"gracePeriodSeconds"}).is_number_integer())
    request.grace_period_seconds = kube::int_at(body, {"gracePeriodSeconds"});
  const std::string policy = string_at(body, {"propagationPolicy"});
  if (policy == "Orphan")
    request.propagation = kube::Propagation::kOrphan;
  else if (policy == "Background")
    request.propagation = kube::Propagation::kBackground;
  else if (policy == "Foreground")
    request.propagation = kube::Propagation::kForeground;
  else if (!policy.empty())
    return invalid_argument("DeleteOptions: propagationPolicy: " + policy);
  return {};
}

Status read_write(const HttpRequest& http, Request& request) {
  Json body;
  if (!http.body.empty()) {
    body = Json::parse(http.body, nullptr, false);
    if (body.is_discarded()) return invalid_argument("the body is not JSON");
  }
  request.field_manager = http.param("fieldManager");
  const std::string type = http.header("content-type");
  if (http.method == "POST") {
    request.verb = kube::Verb::kCreate;
    request.dry_run = !http.param("dryRun").empty();
  } else if (http.method == "PUT") {
    request.verb = kube::Verb::kReplace;
  } else if (http.method == "PATCH" && type == "application/apply-patch+yaml") {
    request.verb = kube::Verb::kApply;
    request.force = http.param("force") == "true";
  } else if (http.method == "PATCH" && type == "application/merge-patch+json") {
    request.verb = kube::Verb::kMergePatch;
  } else if (http.method == "DELETE") {
    request.verb = kube::Verb::kDelete;
    if (request.key.name.empty()) return Status(Code::kUnimplemented, "deletecollection is not simulated");
    return read_delete_options(body, request);
  } else {
    return Status(Code::kUnimplemented, "method or content type is not simulated: " + http.method + " " + type);
  }
  request.body = std::move(body);
  return {};
}

// As Go's server: the colons of an IPv6 address are in brackets.
bool is_host(const std::string& host) {
  const size_t end = host.starts_with('[') ? host.find(']') : 0;
  return end != std::string::npos && std::count(host.begin() + static_cast<ptrdiff_t>(end), host.end(), ':') <= 1;
}

// One watch stream: a thread of the server pulls events from the api, the chunked writer hands them out.
Json line_of(const kube::WatchEvent& event) {
  static const char* const kTypes[] = {"ADDED", "MODIFIED", "DELETED", "BOOKMARK"};
  return {{"type", kTypes[static_cast<int>(event.type)]}, {"object", event.object}};
}

}  // namespace

std::string HttpRequest::param(const std::string& name) const { return params.contains(name) ? params.at(name) : ""; }
std::string HttpRequest::header(const std::string& name) const {
  return headers.contains(name) ? headers.at(name) : "";
}

struct HttpFront::Impl {
  const Server& server;
  kube::Api& api;
  std::unique_ptr<httplib::Server> http;
  FrontExtension* extension = nullptr;
  std::string url;
  int port = 0;
  std::thread thread;
  std::atomic<bool> stopping{false};
  std::atomic<uint64_t> generation{0};  // of watch streams; break_watches() moves it on
  std::atomic<uint64_t> requests{0};
  std::mutex mutex;
  // guarded by mutex:
  std::string token;
  std::map<std::string, Json> open_lists;  // what is left of paged lists, by continue token
  std::deque<std::string> open_list_ages;
  uint64_t next_list = 1;

  Impl(const Server& s, kube::Api& a) : server(s), api(a) {}

  void handle(const httplib::Request& request, httplib::Response& response);
  void handle_watch(const HttpRequest& request, httplib::Response& response);
  bool prepare_event(const HttpRequest& request, kube::WatchEvent& event) const;
  void send(const HttpAnswer& answer, httplib::Response& response);
  Result<Json> read(const HttpRequest& http_request);
  Result<Json> write(const HttpRequest& http_request);
  Result<Json> list(const HttpRequest& http_request, const Request& request);
  Status listen(const HttpFrontOptions& options);
  Json cut_page(Json list, int64_t limit);
};

void HttpFront::Impl::handle(const httplib::Request& http_request, httplib::Response& response) {
  requests++;
  if (!is_host(http_request.get_header_value("Host"))) {
    return answer_error(response, invalid_argument("malformed Host header"));
  }
  {
    std::lock_guard lock(mutex);
    if (!token.empty() && http_request.get_header_value("Authorization") != "Bearer " + token) {
      return answer_error(response, Status(Code::kUnauthenticated, "Unauthorized"));
    }
  }
  HttpRequest request = read_request(http_request, port);
  Result<Request> target = parse_target(server, request.path);
  if (target.is_ok()) request.target = *target;
  if (extension != nullptr) {
    Result<std::optional<HttpAnswer>> answer = extension->intercept(request);
    if (!answer.is_ok()) return answer_error(response, answer.status());
    if (*answer) return send(**answer, response);
  }
  if (!target.is_ok()) return answer_error(response, target.status());
  const std::string watch = request.param("watch");
  if (request.method == "GET" && (watch == "true" || watch == "1")) return handle_watch(request, response);
  const Result<Json> answer = request.method == "GET" ? read(request) : write(request);
  if (!answer.is_ok()) return answer_error(response, answer.status());
  response.status = request.method == "POST" ? 201 : 200;
  response.set_content(answer->dump(), "application/json");
}

void HttpFront::Impl::send(const HttpAnswer& answer, httplib::Response& response) {
  if (!answer.stream) return response.set_content(answer.body, answer.content_type);
  const auto provider = [this, stream = answer.stream](size_t, httplib::DataSink& sink) {
    const std::optional<std::string> text = stopping ? std::nullopt : stream();
    if (!text) {
      sink.done();
      return true;
    }
    if (!text->empty()) return sink.write(text->data(), text->size());
    std::this_thread::sleep_for(kStreamPoll);
    return sink.is_writable();
  };
  response.set_chunked_content_provider(kStreamType, provider);
}

Result<Json> HttpFront::Impl::read(const HttpRequest& http_request) {
  Request request = *http_request.target;
  request.resource_version = http_request.param("resourceVersion");
  request.label_selector = http_request.param("labelSelector");
  request.verb = request.key.name.empty() ? kube::Verb::kList : kube::Verb::kGet;
  ASSIGN_OR_RETURN(Json answer, request.verb == kube::Verb::kGet ? api.call(request) : list(http_request, request));
  if (extension == nullptr) return answer;
  return extension->present(http_request, std::move(answer));
}

Result<Json> HttpFront::Impl::write(const HttpRequest& http_request) {
  Request request = *http_request.target;
  RETURN_IF_ERROR(read_write(http_request, request));
  return api.call(request);
}

// Lists are cut into pages here: the rest of a list waits under its token, as of the first page's version.
Result<Json> HttpFront::Impl::list(const HttpRequest& http_request, const Request& request) {
  const int64_t limit = number_param(http_request, "limit", 0);
  const std::string continue_token = http_request.param("continue");
  if (continue_token.empty()) {
    ASSIGN_OR_RETURN(Json whole, api.call(request));
    std::erase_if(whole["items"].get_ref<Json::array_t&>(),
                  [&](const Json& item) { return extension != nullptr && !extension->selects(http_request, item); });
    return cut_page(std::move(whole), limit);
  }
  Json rest;
  {
    std::lock_guard lock(mutex);
    auto it = open_lists.find(continue_token);
    if (it == open_lists.end())
      return Status(Code::kOutOfRange,
                    "The provided continue parameter is too old to display a consistent list result");
    rest = std::move(it->second);
    open_lists.erase(it);
  }
  return cut_page(std::move(rest), limit);
}

Json HttpFront::Impl::cut_page(Json list, int64_t limit) {
  // typed lists carry no apiVersion and kind in their items
  if (list["apiVersion"] == "v1") {
    for (Json& item : list["items"]) {
      item.erase("apiVersion");
      item.erase("kind");
    }
  }
  auto& items = list["items"].get_ref<Json::array_t&>();
  if (limit <= 0 || static_cast<int64_t>(items.size()) <= limit) return list;
  Json rest = {{"apiVersion", list["apiVersion"]},
               {"kind", list["kind"]},
               {"metadata", list["metadata"]},
               {"items", Json::array()}};
  for (size_t i = static_cast<size_t>(limit); i < items.size(); i++) rest["items"].push_back(std::move(items[i]));
  items.resize(static_cast<size_t>(limit));
  std::lock_guard lock(mutex);
  const std::string token_text = "list-" + std::to_string(next_list++);
  list["metadata"]["continue"] = token_text;
  list["metadata"]["remainingItemCount"] = rest["items"].size();
  open_lists[token_text] = std::move(rest);
  open_list_ages.push_back(token_text);
  if (open_list_ages.size() > kOpenListsMax) {
    open_lists.erase(open_list_ages.front());
    open_list_ages.pop_front();
  }
  return list;
}

// False: it is not for this watcher.
bool HttpFront::Impl::prepare_event(const HttpRequest& request, kube::WatchEvent& event) const {
  if (event.type == kube::WatchEventType::kBookmark) return request.param("allowWatchBookmarks") == "true";
  if (extension == nullptr) return true;
  if (!extension->selects(request, event.object)) return false;
  event.object = extension->present(request, std::move(event.object));
  return true;
}

void HttpFront::Impl::handle_watch(const HttpRequest& http_request, httplib::Response& response) {
  const Request& target = *http_request.target;
  struct Stream {
    kube::WatchOptions options;
    std::chrono::steady_clock::time_point deadline;
    uint64_t generation = 0;
  };
  auto stream = std::make_shared<Stream>();
  stream->options.ns = target.key.ns;
  stream->options.label_selector = http_request.param("labelSelector");
  stream->options.resource_version = http_request.param("resourceVersion");
  stream->generation = generation.load();
  stream->deadline = std::chrono::steady_clock::now() +
                     std::chrono::seconds(number_param(http_request, "timeoutSeconds", kWatchDefaultS));
  // each turn of the provider watches for a moment and writes what came
  response.set_chunked_content_provider(
      kWatchType, [this, stream, http_request, gvr = target.gvr](size_t, httplib::DataSink& sink) {
        const auto left = std::chrono::duration_cast<milliseconds>(stream->deadline - std::chrono::steady_clock::now());
        if (stopping || left.count() <= 0) {
          sink.done();
          return true;
        }
        if (stream->generation != generation.load()) return false;  // cut off, without a proper end
        bool writable = sink.is_writable();  // else a client that is gone holds its thread until the next event
        stream->options.timeout = std::min(left, kStreamPoll);
        Status status = api.watch(
            gvr, stream->options,
            [&](kube::WatchEvent event) {
              stream->options.resource_version = kube::resource_version_of(event.object);
              if (!prepare_event(http_request, event)) return true;
              const std::string line = line_of(event).dump() + "\n";
              writable = sink.write(line.data(), line.size());
              return writable && !stopping;
            },
            std::stop_token());
        if (!writable) return false;
        if (status.is_ok()) return true;
        if (status.code() == Code::kUnavailable) return false;  // a broken stream, as asked for
        const std::string line = Json{{"type", "ERROR"}, {"object", status_object(status)}}.dump() + "\n";
        sink.write(line.data(), line.size());
        sink.done();
        return true;
      });
}

// ---- life ----

Status HttpFront::Impl::listen(const HttpFrontOptions& options) {
  socket_t listener = -1;
  // Not SO_REUSEPORT, httplib's default: a second server on the port must fail.
  http->set_socket_options([&listener](socket_t socket) {
    const int on = 1;
    ::setsockopt(listener = socket, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
  });
  if (options.port == 0) port = http->bind_to_any_port(options.address);
  if (options.port != 0 && http->bind_to_port(options.address, options.port)) port = options.port;
  http->set_socket_options(nullptr);
  if (port <= 0) return unavailable("cannot listen on " + options.address + ":" + std::to_string(options.port));
  ::listen(listener, SOMAXCONN);  // with httplib's backlog of 5, a burst of connections waits a second
  return {};
}

HttpFront::HttpFront(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
HttpFront::~HttpFront() { stop(); }

Result<std::unique_ptr<HttpFront>> HttpFront::start(const Server& server, kube::Api& api, HttpFrontOptions options) {
  auto impl = std::make_unique<Impl>(server, api);
  impl->token = options.required_token;
  impl->extension = options.extension;
  const bool tls = !options.certificate_file.empty();
  if (tls) {
    impl->http =
        std::make_unique<httplib::SSLServer>(options.certificate_file.c_str(), options.key_file.c_str(),
                                             options.client_ca_file.empty() ? nullptr : options.client_ca_file.c_str());
  } else {
    impl->http = std::make_unique<httplib::Server>();
  }
  httplib::Server& http = *impl->http;
  if (!http.is_valid()) return invalid_argument("cannot load the API server's certificate or key");
  http.new_task_queue = [threads = options.threads] { return new httplib::ThreadPool(threads); };
  http.set_keep_alive_timeout(options.keep_alive ? 1 : 5);  // also the wait for the first request
  http.set_keep_alive_max_count(options.keep_alive ? 1'000'000 : 1);
  http.set_tcp_nodelay(true);
  http.set_payload_max_length(kBodyBytesMax);
  const auto handler = [raw = impl.get()](const httplib::Request& q, httplib::Response& a) { raw->handle(q, a); };
  http.Get(".*", handler).Post(".*", handler).Put(".*", handler).Patch(".*", handler).Delete(".*", handler);
  RETURN_IF_ERROR(impl->listen(options));
  const bool ipv6 = options.address.find(':') != std::string::npos;
  impl->url = (tls ? "https://" : "http://") + (ipv6 ? "[" + options.address + "]" : options.address) + ":" +
              std::to_string(impl->port);
  impl->thread = std::thread([&http] { http.listen_after_bind(); });
  while (!http.is_running()) std::this_thread::yield();  // stop() before listen would be lost
  return std::unique_ptr<HttpFront>(new HttpFront(std::move(impl)));
}

void HttpFront::stop() {
  if (!impl_->thread.joinable()) return;
  impl_->stopping = true;
  impl_->http->stop();
  impl_->thread.join();
}

int HttpFront::port() const { return impl_->port; }
std::string HttpFront::url() const { return impl_->url; }
void HttpFront::set_required_token(const std::string& token) {
  std::lock_guard lock(impl_->mutex);
  impl_->token = token;
}
void HttpFront::break_watches() { impl_->generation++; }
uint64_t HttpFront::requests() const { return impl_->requests; }

}  // namespace fairlead::apisim
