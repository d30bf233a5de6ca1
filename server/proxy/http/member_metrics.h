// /metrics of `grpc-proxy start`: the page of a member, as with etcd's proxy. Nothing of the client's request is sent.
// The same member is asked until it fails, so that counters do not jump from one scrape to the next.
//
// Bounds: kMemberMetricsBytesMax, kMemberMetricsTimeout, kMemberMetricsAttemptsMax, kMemberMetricsRequestsMax.
// Threads: the loop. The servers that hand requests in must be gone before this is.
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

  // addresses: at least one, as dial_address() makes them. 500 if no member that is asked answers with 200.
  // 503 above the limit of requests.
  void serve(std::vector<std::string> addresses, net::HttpReplyPtr reply);
  void write_metrics(MetricsText& out) const;

 private:
  struct Request {
    net::HttpReplyPtr reply;
    std::vector<std::string> addresses;  // in the order in which they are asked
    size_t failures = 0;
    std::unique_ptr<net::HttpExchange> page = nullptr;
  };
  using RequestRef = std::list<Request>::iterator;

  void ask(RequestRef request);
  void succeeded(RequestRef request, Bytes page);
  void failed(RequestRef request, const std::string& why);

  const io::World world_;
  const tls::DialOptions tls_;
  std::list<Request> requests_;
  std::string current_;  // the address that the next request begins with
  bool warned_ = false;  // since the last page
  uint64_t failures_total_ = 0;
};

}  // namespace fairlead::proxy
