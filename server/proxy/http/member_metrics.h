// Serves /metrics in `grpc-proxy start` by fetching a member's metrics, as etcd's proxy does. No part of the client's
// request is forwarded. The same member is used until it fails, so that counters do not jump between scrapes.
//
// Runs on the event loop and must outlive the servers that call it.
#pragma once

#include <list>
#include <string>
#include <vector>

#include "server/net/http_exchange.h"
#include "server/proxy/common/metrics_text.h"
#include "server/tls/net.h"

namespace fairlead::proxy {

constexpr size_t kMemberMetricsBytesMax = 16 << 20;
constexpr io::Nanos kMemberMetricsTimeout = 10 * io::kSecond;  // for each member
constexpr size_t kMemberMetricsAttemptsMax = 3;
constexpr size_t kMemberMetricsRequestsMax = 64;

class MemberMetrics {
 public:
  MemberMetrics(const io::World& world, tls::DialOptions tls) : world_(world), tls_(std::move(tls)) {}

  // `addresses` holds at least one result of dial_address(). Responds with 500 if no attempt succeeds, and with 503 if
  // too many requests are open.
  void serve(std::vector<std::string> addresses, net::HttpReplyPtr reply);
  void write_metrics(MetricsText& out) const;

 private:
  struct Request {
    net::HttpReplyPtr reply;
    std::vector<std::string> addresses;  // in the order in which they are tried
    size_t failures = 0;
    std::unique_ptr<net::HttpExchange> exchange = nullptr;
  };
  using RequestRef = std::list<Request>::iterator;

  void fetch(RequestRef request);
  void succeeded(RequestRef request, Bytes body);
  void failed(RequestRef request, const std::string& cause);

  const io::World world_;  // event loop, network, disk and logger
  const tls::DialOptions tls_;
  std::list<Request> requests_;
  std::string current_;  // the address that the next request begins with
  bool warned_ = false;  // A failure was logged since the last success.
  uint64_t failures_total_ = 0;
};

}  // namespace fairlead::proxy
