#include "server/proxy/http/http_forward.h"

#include <strings.h>

#include <algorithm>
#include <utility>

#include "base/text.h"
#include "base/url.h"
#include "server/net/origin.h"
#include "server/net/websocket.h"
#include "server/proxy/common/upstream.h"
#include "server/proxy/http/websocket_relay.h"

namespace fairlead::proxy {
namespace {

constexpr io::Nanos kClientPoll = 10 * io::kMillisecond;  // HttpReply has no callback for a drained queue.
constexpr io::Nanos kEndpointsPoll = 50 * io::kMillisecond;
constexpr double kFirstBucketSeconds = 0.0005;  // Each further bucket doubles, as in etcd.
constexpr int kSwitchingProtocols = 101, kLoopDetected = 508;

bool is_one_of(std::string_view word, std::initializer_list<std::string_view> words) {
  return std::ranges::find(words, word) != words.end();
}

bool contains(const std::vector<std::string>& list, const std::string& item) {
  return std::ranges::find(list, item) != list.end();
}

// Removes the hop-by-hop headers (RFC 9110, 7.6.1) and Content-Length, which the sender sets.
net::HttpHeaders end_to_end(net::HttpHeaders headers) {
  std::vector<std::string> named;
  for (const auto& [name, value] : headers)
    if (lower_case(name) == "connection")
      for (std::string& option : split_items(lower_case(value))) named.push_back(std::move(option));
  std::erase_if(headers, [&named](const auto& field) {
    const std::string name = lower_case(field.first);
    return contains(named, name) || is_one_of(name, {"connection", "content-length", "expect", "keep-alive",
                                                     "proxy-authenticate", "proxy-authorization", "proxy-connection",
                                                     "te", "trailer", "transfer-encoding", "upgrade"});
  });
  return headers;
}

// Keeps the client's Host header, so that the member's --host-whitelist applies to it.
Bytes wire_request(net::HttpRequest request, const std::string& via) {
  std::string out = request.method + " " + request.target + " HTTP/1.1\r\n";
  if (net::wants_websocket(request)) out += "connection: upgrade\r\nupgrade: websocket\r\n";
  std::string forwarded_for;
  bool has_host = false;
  for (const auto& [name, value] : end_to_end(std::move(request.headers))) {
    if (name == "host" && std::exchange(has_host, true)) continue;
    if (name == "x-forwarded-for")
      forwarded_for += value + ", ";
    else
      out += name + ": " + value + "\r\n";
  }
  if (!has_host) out += "host: localhost\r\n";
  const std::string client = tls::host_of_address(request.peer_address);
  out += "x-forwarded-for: " + forwarded_for + (client.empty() ? "unknown" : client) + "\r\nvia: " + via + "\r\n";
  if (!request.body.empty() || !is_one_of(request.method, {"GET", "HEAD"}))
    out += "content-length: " + std::to_string(request.body.size()) + "\r\n";
  return Bytes::take(std::move(out) + "\r\n" + request.body);
}

net::HttpResponse for_client(net::HttpResponse head, Bytes body) {
  net::HttpResponse out;
  out.status = head.status;
  out.content_type.clear();
  out.body = std::move(body);
  for (auto& [name, value] : end_to_end(std::move(head.headers))) {
    const std::string lower = lower_case(name);
    if (lower == "content-type")
      out.content_type = std::move(value);
    else if (lower != "date")
      out.headers.emplace_back(std::move(name), std::move(value));
  }
  return out;
}

bool came_by(const net::HttpRequest& request, const std::string& via) {
  return std::ranges::any_of(request.headers, [&via](const auto& field) {
    return field.first == "via" && field.second.find(via) != std::string::npos;
  });
}

std::string_view last_segment(std::string_view path) { return path.substr(path.rfind('/') + 1); }

bool has_length(const net::HttpResponse& head) {
  return std::ranges::any_of(head.headers,
                             [](const auto& field) { return lower_case(field.first) == "content-length"; });
}

// Limits the cardinality of the method label.
std::string method_label(const std::string& method) {
  return is_one_of(method, {"GET", "HEAD", "PUT", "POST", "DELETE", "OPTIONS"}) ? method : "other";
}

}  // namespace

net::HttpResponse proxy_error(int status, std::string_view message) {
  return net::HttpResponse::json(status, "{\"message\":" + json_string("httpproxy: " + std::string(message)) + "}");
}

struct HttpForward::Request {
  Bytes wire;  // the serialized request, kept until the response begins
  bool repeatable = false;
  bool head_only = false;
  bool blocks = false;  // The request waits for a lock or an election.
  bool is_v2 = false;
  net::HttpReplyPtr reply;
  MethodStats* stats = nullptr;
  io::Nanos began = 0;
  std::vector<std::string> tried;  // The last one is the current endpoint.
  std::string last_error;
  std::unique_ptr<net::HttpConnection> connection;
  std::optional<net::HttpRequest> handshake;  // set for a WebSocket upgrade
  std::unique_ptr<WebSocketRelay> relay;
  bool responding = false;
  io::TimerId timer = 0;
};

HttpForward::HttpForward(const io::World& world, HttpForwardOptions options)
    : world_(world), options_(std::move(options)), via_("1.1 fairlead-" + hex(world.random->next())) {
  expire_idle();
}

HttpForward::~HttpForward() {
  for (const auto& [request, owned] : requests_) world_.loop->cancel_timer(request->timer);
}

// ---- requests

void HttpForward::handle(net::HttpRequest request, net::HttpReplyPtr reply) {
  if (request.path == "/v2/config/local/proxy") return list_endpoints(request, *reply);
  if (came_by(request, via_)) return reply->send(proxy_error(kLoopDetected, "an endpoint leads back to this proxy"));
  MethodStats& stats = stats_[method_label(request.method)];
  ++stats.requests;
  if (requests_.size() >= options_.requests_max) {
    ++stats.dropped["too_many_requests"];
    return reply->send(proxy_error(503, "too many open requests"));
  }
  auto owned = std::make_unique<Request>();
  Request& r = *owned;
  requests_.emplace(&r, std::move(owned));
  net::prepare_origin_for_member(request);
  r.head_only = request.method == "HEAD";
  r.repeatable = r.head_only || request.method == "GET";
  r.blocks = is_one_of(last_segment(request.path), {"lock", "campaign"}) && request.path.starts_with("/v3");
  r.is_v2 = request.path.starts_with("/v2/");
  if (net::wants_websocket(request)) r.handshake = request;
  r.wire = wire_request(std::move(request), via_);
  r.reply = std::move(reply);
  r.stats = &stats;
  r.began = world_.loop->now();
  if (r.blocks) watch_client(r);
  try_next(r);
}

// Use it only for responses that may take indefinitely, because it treats a half-closed client as disconnected.
void HttpForward::watch_client(Request& r) {
  r.reply->on_gone([this, &r] { finish(r); });
}

// Responds in the format of etcd's v2 proxy.
void HttpForward::list_endpoints(const net::HttpRequest& request, net::HttpReply& reply) const {
  if (request.method != "GET") return reply.send(net::only_get_allowed());
  std::string list;
  for (const std::string& endpoint : endpoints_)
    if (!has_failed(endpoint)) list += (list.empty() ? "" : ",") + json_string(endpoint);
  reply.send(net::HttpResponse::json(200, "{\"endpoints\":[" + list + "]}\n"));
}

void HttpForward::try_next(Request& r) {
  if (!r.reply->alive()) return finish(r);
  if (!r.repeatable && !client_waits(*r.reply, *world_.loop, r.began))
    return drop(r, "failed_sending_request", 503, "the client closed its connection before an endpoint was available");
  world_.loop->cancel_timer(r.timer);
  if (const std::string* endpoint = pick(r.tried)) {
    r.tried.push_back(*endpoint);
    r.connection = connection_to(*endpoint);
    if (!r.blocks)
      r.timer = world_.loop->add_timer(world_.loop->now() + kResponseDelayMax, [this, &r] {
        mark_failed(r.tried.back(), "the endpoint is slow to respond");
        r.reply->alive() ? watch_client(r) : finish(r);
      });
    return r.connection->send(r.wire, r.head_only, [this, &r](Result<net::HttpConnection::Part> part) {
      if (!part.is_ok()) return on_error(r, part.status());
      on_part(r, *std::move(part));
    });
  }
  if (!r.tried.empty())
    return drop(r, "failed_getting_response", 502,
                "unable to get response from " + std::to_string(r.tried.size()) + " endpoint(s): " + r.last_error);
  if (world_.loop->now() >= r.began + kUpstreamWaitMax)
    return drop(r, "zero_endpoints", 503, "zero endpoints currently available");
  r.timer = world_.loop->add_timer(world_.loop->now() + kEndpointsPoll, [this, &r] { try_next(r); });
}

void HttpForward::on_part(Request& r, net::HttpConnection::Part part) {
  if (!r.reply->alive()) return finish(r);
  const bool complete = part.head && part.last && !r.head_only;  // Otherwise no Content-Length is sent.
  if (part.head) {
    const int status = part.head->status;
    if (status == kLoopDetected) {
      r.repeatable = true;  // no member has seen it
      return on_error(r, unavailable("the endpoint leads back to this proxy"));
    }
    if (status >= 400 && !r.is_v2 && r.tried.size() < endpoints_.size() &&
        part.body.view().find(kLearnerMessage) != std::string::npos) {
      mark_failed(r.tried.back(), "the endpoint is a learner");
      discard(std::move(r.connection));
      return try_next(r);
    }
    world_.loop->cancel_timer(r.timer);
    if (!part.last && !has_length(*part.head)) watch_client(r);
    // The JSON gateway also returns 500 for client errors.
    if ((status == 500 && r.is_v2) || status == 503 || status == 504)
      mark_failed(r.tried.back(), "HTTP status " + std::to_string(status));
    const double seconds = static_cast<double>(world_.loop->now() - r.began) / io::kSecond;
    size_t bucket = 0;
    while (bucket + 1 < r.stats->durations.size() && seconds > kFirstBucketSeconds * (1 << bucket)) ++bucket;
    ++r.stats->durations[bucket];
    r.stats->seconds += seconds;
    ++r.stats->handled[status];
    r.responding = true;
    r.wire = {};
    if (status == kSwitchingProtocols) return relay(r, *part.head);
    net::HttpResponse response = for_client(*std::move(part.head), std::move(part.body));
    complete ? r.reply->send(std::move(response)) : r.reply->send_head(std::move(response));
  } else {
    r.reply->send_chunk(std::move(part.body));
  }
  if (!part.last) {
    if (r.reply->queued_bytes() <= kResponseQueueBytesMax) return;
    r.connection->pause(true);
    return wait_for_client(r);
  }
  if (!complete) r.reply->end();
  finish(r);
}

void HttpForward::relay(Request& r, const net::HttpResponse& head) {
  auto [member, received] = r.connection->take_stream();
  net::HttpHeaders headers = end_to_end(head.headers);
  std::erase_if(headers,
                [](const auto& field) { return strcasecmp(field.first.c_str(), "sec-websocket-accept") == 0; });
  r.reply->on_gone(nullptr);  // a failed upgrade would call it
  std::unique_ptr<net::WebSocket> client = r.handshake ? r.reply->upgrade(*r.handshake, headers) : nullptr;
  if (!client) {
    world_.loop->post([gone = std::shared_ptr<io::Stream>(std::move(member))] {});  // deferred: this is its callback
    return drop(r, "failed_getting_response", 502,
                r.handshake ? "cannot upgrade the connection to a WebSocket"
                            : "malformed response: unexpected protocol upgrade");
  }
  r.relay = std::make_unique<WebSocketRelay>(world_, std::move(client), std::move(member), received,
                                             [this, &r] { finish(r); });
}

void HttpForward::wait_for_client(Request& r) {
  r.timer = world_.loop->add_timer(world_.loop->now() + kClientPoll, [this, &r] {
    if (r.reply->queued_bytes() > kResponseQueueBytesMax / 2) return wait_for_client(r);
    r.connection->pause(false);
  });
}

void HttpForward::on_error(Request& r, const Status& cause) {
  const std::string endpoint = r.tried.back();
  mark_failed(endpoint, cause.message());
  if (r.responding) return finish(r);  // The client detects the truncated response.
  ++r.stats->dropped["failed_sending_request"];
  r.last_error = endpoint + ": " + std::string(cause.message());
  if (!r.repeatable && r.connection->request_began())
    return drop(r, "failed_getting_response", 502,
                "unable to get response from " + r.last_error + "; the request may have been applied");
  release(endpoint, std::move(r.connection));
  try_next(r);
}

void HttpForward::drop(Request& r, const char* reason, int status, const std::string& message) {
  ++r.stats->dropped[reason];
  r.reply->send(proxy_error(status, message));
  finish(r);
}

void HttpForward::finish(Request& r) {
  world_.loop->cancel_timer(r.timer);
  if (r.connection) release(r.tried.back(), std::move(r.connection));
  r.reply.reset();
  requests_.erase(&r);
}

// ---- endpoints

void HttpForward::set_endpoints(const std::vector<std::string>& endpoints) {
  endpoints_ = endpoints;
  std::erase_if(failed_until_, [this](const auto& one) { return !contains(endpoints_, one.first); });
  if (contains(endpoints_, current_)) return;
  close_idle(INT64_MAX);
  current_ = endpoints_.empty() ? "" : endpoints_[world_.random->next() % endpoints_.size()];
}

const std::string* HttpForward::pick(const std::vector<std::string>& tried) {
  const size_t first = std::ranges::find(endpoints_, current_) - endpoints_.begin();
  for (bool failed_too : {false, true}) {
    for (size_t i = 0; i < endpoints_.size(); ++i) {
      const std::string& endpoint = endpoints_[(first + i) % endpoints_.size()];
      if (contains(tried, endpoint) || (!failed_too && has_failed(endpoint))) continue;
      if (std::exchange(current_, endpoint) != endpoint) close_idle(INT64_MAX);
      return &endpoint;
    }
  }
  return nullptr;
}

bool HttpForward::has_failed(const std::string& endpoint) const {
  auto at = failed_until_.find(endpoint);
  return at != failed_until_.end() && world_.loop->now() < at->second;
}

void HttpForward::mark_failed(const std::string& endpoint, std::string_view cause) {
  if (!contains(endpoints_, endpoint) || has_failed(endpoint)) return;
  world_.log->warn("marked endpoint unavailable", {{"endpoint", endpoint}, {"error", cause}});
  failed_until_[endpoint] = world_.loop->now() + options_.failure_wait;
}

// ---- connections

std::unique_ptr<net::HttpConnection> HttpForward::connection_to(const std::string& endpoint) {
  while (!idle_.empty()) {
    std::unique_ptr<net::HttpConnection> connection = std::move(idle_.back().connection);
    idle_.pop_back();
    if (connection->reusable()) return connection;
  }
  std::unique_ptr<io::Stream> stream =
      tls::connect_http1(*world_.loop, *world_.net, dial_address(endpoint, options_.secure_by_default), options_.tls);
  return std::make_unique<net::HttpConnection>(*world_.loop, std::move(stream), options_.timeouts);
}

void HttpForward::release(const std::string& endpoint, std::unique_ptr<net::HttpConnection> connection) {
  if (connection->reusable() && endpoint == current_ && idle_.size() < kIdleConnectionsMax)
    return idle_.push_back({std::move(connection), world_.loop->now()});
  discard(std::move(connection));
}

void HttpForward::discard(std::unique_ptr<net::HttpConnection> connection) const {
  connection->close();
  world_.loop->post(
      [gone = std::shared_ptr<net::HttpConnection>(std::move(connection))] {});  // it may be in its callback
}

void HttpForward::close_idle(io::Nanos since_before) {
  while (!idle_.empty() && idle_.front().since < since_before) {
    discard(std::move(idle_.front().connection));
    idle_.pop_front();
  }
}

void HttpForward::expire_idle() {
  close_idle(world_.loop->now() - kIdleConnectionTime);
  world_.loop->add_timer(world_.loop->now() + kIdleConnectionTime, lifetime_.guard([this] { expire_idle(); }));
}

// ---- metrics

void HttpForward::write_metrics(MetricsText& out) const {
  auto sample = [&out](const std::string& name, const std::string& method, const std::string& more, auto value) {
    out.sample("etcd_proxy_" + name, "{method=\"" + method + "\"" + more + "}", static_cast<double>(value));
  };
  out.head("etcd_proxy_requests_total", "counter", "HTTP requests to be forwarded.");
  for (const auto& [method, stats] : stats_) sample("requests_total", method, "", stats.requests);
  out.head("etcd_proxy_handled_total", "counter", "Forwarded HTTP requests that received a response.");
  for (const auto& [method, stats] : stats_)
    for (const auto& [code, count] : stats.handled)
      sample("handled_total", method, ",code=\"" + std::to_string(code) + "\"", count);
  out.head("etcd_proxy_dropped_total", "counter", "Failures to forward an HTTP request.");
  for (const auto& [method, stats] : stats_)
    for (const auto& [reason, count] : stats.dropped)
      sample("dropped_total", method, ",proxying_error=\"" + reason + "\"", count);
  out.head("etcd_proxy_handling_duration_seconds", "histogram",
           "Time from receiving an HTTP request to receiving its response headers.");
  for (const auto& [method, stats] : stats_) {
    uint64_t count = 0;
    for (size_t i = 0; i < stats.durations.size(); ++i) {
      std::array<char, 16> bound{"+Inf"};
      if (i + 1 < stats.durations.size())
        (void)snprintf(bound.data(), bound.size(), "%g", kFirstBucketSeconds * (1 << i));
      count += stats.durations[i];
      sample("handling_duration_seconds_bucket", method, ",le=\"" + std::string(bound.data()) + "\"", count);
    }
    sample("handling_duration_seconds_sum", method, "", stats.seconds);
    sample("handling_duration_seconds_count", method, "", count);
  }
  out.add("fairlead_proxy_http_requests", "gauge", "Open HTTP requests.", static_cast<double>(requests_.size()));
  out.add("fairlead_proxy_http_idle_connections", "gauge", "Idle HTTP connections to members.",
          static_cast<double>(idle_.size()));
}

}  // namespace fairlead::proxy
