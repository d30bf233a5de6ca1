// A reverse proxy (RFC 9110, 7.6) that forwards HTTP requests to a member: the v2 API, the JSON gateway and /version.
//
// All requests go to one endpoint until it fails, so that a non-quorum v2 read sees the client's own writes. An
// endpoint fails if its connection breaks, no response begins within kResponseDelayMax, or it returns 503 or 504 (for
// the v2 API, also 500). For the duration `failure_wait`, the other endpoints are then tried first.
//
// A request is retried on the next endpoint if none of it was sent, or if it is a GET or HEAD without a response yet.
// Any other request has an unknown outcome, and the client gets 502.
//
// The limits are requests_max open requests, kIdleConnectionsMax idle connections and kResponseQueueBytesMax unread
// bytes per response. While no endpoint is known, a request waits at most kUpstreamWaitMax. Runs on the event loop and
// must outlive the servers that call it.
#pragma once

#include <array>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/lifetime.h"
#include "server/net/http_connection.h"
#include "server/proxy/common/metrics_text.h"
#include "server/tls/net.h"

namespace fairlead::proxy {

constexpr size_t kHttpRequestsMax = 32 * 1024;
constexpr size_t kIdleConnectionsMax = 128;
// Shorter than a member's idle timeout, so that a member never closes a pooled connection just as the proxy reuses it.
constexpr io::Nanos kIdleConnectionTime = 60 * io::kSecond;
constexpr io::Nanos kResponseDelayMax = 3 * io::kSecond;
constexpr size_t kResponseQueueBytesMax = 1 << 20;

struct HttpForwardOptions {
  net::HttpTimeouts timeouts;
  io::Nanos failure_wait = 5 * io::kSecond;
  size_t requests_max = kHttpRequestsMax;
  bool secure_by_default = false;  // whether to use TLS for an endpoint without a scheme
  tls::DialOptions tls;
};

// Returns an error of the proxy itself in the format that v2 clients expect: {"message":"httpproxy: ..."}.
net::HttpResponse proxy_error(int status, std::string_view message);

class HttpForward {
 public:
  // `world.net` must be the plain network, without TLS.
  HttpForward(const io::World& world, HttpForwardOptions options);
  ~HttpForward();

  void set_endpoints(const std::vector<std::string>& endpoints);  // URLs, or HOST:PORT
  void handle(net::HttpRequest request, net::HttpReplyPtr reply);
  void write_metrics(MetricsText& out) const;

 private:
  struct Request;
  struct Idle {
    std::unique_ptr<net::HttpConnection> connection;
    io::Nanos since = 0;
  };
  struct MethodStats {
    uint64_t requests = 0;
    std::map<int, uint64_t> handled;          // by status
    std::map<std::string, uint64_t> dropped;  // by reason
    std::array<uint64_t, 14> durations{};     // by bucket, not cumulative
    double seconds = 0;                       // the sum of the durations
  };

  void list_endpoints(const net::HttpRequest& request, net::HttpReply& reply) const;
  void watch_client(Request& request);  // Ends the request when its client disconnects.
  void try_next(Request& request);
  void on_part(Request& request, net::HttpConnection::Part part);
  void relay(Request& request, const net::HttpResponse& head);  // Switches to relaying a WebSocket.
  void on_error(Request& request, const Status& cause);
  void wait_for_client(Request& request);  // Resumes reading the response once a slow client has caught up.
  void drop(Request& request, const char* reason, int status, const std::string& message);
  void finish(Request& request);

  const std::string* pick(const std::vector<std::string>& tried);  // Returns null if all endpoints were tried.
  bool has_failed(const std::string& endpoint) const;
  void mark_failed(const std::string& endpoint, std::string_view cause);
  std::unique_ptr<net::HttpConnection> connection_to(const std::string& endpoint);
  void release(const std::string& endpoint, std::unique_ptr<net::HttpConnection> connection);  // Pools or closes it.
  void discard(std::unique_ptr<net::HttpConnection> connection) const;
  void close_idle(io::Nanos since_before);  // Closes the connections that became idle before that time.
  void expire_idle();

  const io::World world_;  // event loop, network, disk and logger
  const HttpForwardOptions options_;
  const std::string via_;  // identifies this process in the Via header
  std::vector<std::string> endpoints_;
  std::string current_;  // the endpoint that receives new requests
  std::map<std::string, io::Nanos> failed_until_;
  std::deque<Idle> idle_;  // connections to current_, oldest first
  std::map<Request*, std::unique_ptr<Request>> requests_;
  std::map<std::string, MethodStats> stats_;
  Lifetime lifetime_;  // disables pending callbacks on destruction
};

}  // namespace fairlead::proxy
