// /metrics of `grpc-proxy start`: the page of a member, as with etcd's proxy. Nothing of the client's request is sent.
//
// Bounds: kMemberMetricsBytesMax, kMemberMetricsTimeout, kMemberMetricsRequestsMax.
// Threads: the loop. The servers that hand requests in must be gone before this is.
#pragma once

#include <list>
#include <string>

#include "server/net/page_client.h"
#include "server/proxy/metrics_text.h"
#include "server/tls/net.h"

namespace fairlead::proxy {

constexpr size_t kMemberMetricsBytesMax = 16 << 20;
constexpr io::Nanos kMemberMetricsTimeout = 10 * io::kSecond;
constexpr size_t kMemberMetricsRequestsMax = 64;

class MemberMetrics {
 public:
  MemberMetrics(const io::World& world, tls::DialOptions tls) : world_(world), tls_(std::move(tls)) {}

  // address: as dial_address() makes it. 500 if the member does not answer with 200; 503 above the limit of requests.
  void serve(const std::string& address, net::HttpReplyPtr reply);
  void write_metrics(MetricsText& out) const;

 private:
  struct Request {
    net::HttpReplyPtr reply;
    std::unique_ptr<net::PageClient> page;
  };

  const io::World world_;
  const tls::DialOptions tls_;
  std::list<Request> requests_;
};

}  // namespace fairlead::proxy
