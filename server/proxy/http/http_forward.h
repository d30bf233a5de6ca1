// Forwards HTTP requests to a member: the v2 API, the JSON gateway, /version. A reverse proxy as in RFC 9110, 7.6.
//
// All requests go to one endpoint until it fails, so a client's plain v2 read sees its own write. An endpoint has
// failed when its connection breaks, a response has not begun after kSilenceMax, or it answers 503, 504, or 500 in the
// v2 API. For `failure_wait` it is tried after all others.
// A request goes to the next endpoint if none of it was sent, or if it is a GET or HEAD that has no response yet.
// No other request is sent twice: its outcome is unknown, and the client gets 502.
//
// Bounds: requests_max open requests, kIdleConnectionsMax idle connections, kResponseQueueBytesMax of a response that
// the client has not read, kUpstreamWaitMax for the first endpoint to be known.
// Threads: the loop. The servers that hand requests in must be gone before this is.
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
constexpr io::Nanos kIdleConnectionTime = 60 * io::kSecond;  // shorter than a member's, which would race with a request
constexpr io::Nanos kSilenceMax = 3 * io::kSecond;
constexpr size_t kResponseQueueBytesMax = 1 << 20;

struct HttpForwardOptions {
  net::HttpTimeouts timeouts;
  io::Nanos failure_wait = 5 * io::kSecond;
  size_t requests_max = kHttpRequestsMax;
  bool secure_by_default = false;  // for an endpoint without a scheme
  tls::DialOptions tls;
};

// An error of the proxy itself, in the form that clients of the v2 API read: {"message":"httpproxy: ..."}.
net::HttpResponse proxy_error(int status, std::string_view message);

class HttpForward {
 public:
  // world.net: without TLS.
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
    double seconds = 0;
  };

  void list_endpoints(const net::HttpRequest& request, net::HttpReply& reply) const;
  void watch_client(Request& request);
  void try_next(Request& request);
  void on_part(Request& request, net::HttpConnection::Part part);
  void relay(Request& request, const net::HttpResponse& head);
  void on_error(Request& request, const Status& why);
  void wait_for_client(Request& request);
  void drop(Request& request, const char* reason, int status, const std::string& message);
  void finish(Request& request);

  const std::string* pick(const std::vector<std::string>& tried);  // null: none is left
  bool has_failed(const std::string& endpoint) const;
  void mark_failed(const std::string& endpoint, std::string_view why);
  std::unique_ptr<net::HttpConnection> connection_to(const std::string& endpoint);
  void release(const std::string& endpoint, std::unique_ptr<net::HttpConnection> connection);
  void discard(std::unique_ptr<net::HttpConnection> connection) const;
  void close_idle(io::Nanos since_before);
  void expire_idle();

  const io::World world_;
  const HttpForwardOptions options_;
  const std::string via_;  // names this process in the Via field
  std::vector<std::string> endpoints_;
  std::string current_;
  std::map<std::string, io::Nanos> failed_until_;
  std::deque<Idle> idle_;  // to current_, the oldest first
  std::map<Request*, std::unique_ptr<Request>> requests_;
  std::map<std::string, MethodStats> stats_;
  Lifetime lifetime_;
};

}  // namespace fairlead::proxy
