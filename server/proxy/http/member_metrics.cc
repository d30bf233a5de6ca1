#include "server/proxy/http/member_metrics.h"

#include <algorithm>
#include <utility>

namespace fairlead::proxy {

void MemberMetrics::serve(std::vector<std::string> addresses, net::HttpReplyPtr reply) {
  if (requests_.size() >= kMemberMetricsRequestsMax)
    return reply->send(net::HttpResponse::text(503, "too many open requests for /metrics\n"));
  std::rotate(addresses.begin(), std::ranges::find(addresses, current_), addresses.end());
  fetch(requests_.insert(requests_.end(), {std::move(reply), std::move(addresses)}));
}

void MemberMetrics::fetch(RequestRef request) {
  const std::string& address = request->addresses.at(request->failures);
  request->exchange = std::make_unique<net::HttpExchange>(
      *world_.loop, tls::connect_http1(*world_.loop, *world_.net, address, tls_),
      net::http_get(tls::authority_of(address), "/metrics"), kMemberMetricsTimeout,
      [this, request](const Result<net::HttpResponse>& result) {
        if (!result.is_ok()) return failed(request, std::string(result.status().message()));
        if (result->status != 200) return failed(request, "status " + std::to_string(result->status));
        succeeded(request, result->body);
      },
      kMemberMetricsBytesMax);
}

void MemberMetrics::succeeded(RequestRef request, Bytes body) {
  current_ = request->addresses[request->failures];
  warned_ = false;
  net::HttpResponse response;
  response.content_type = kMetricsType;
  response.body = std::move(body);
  request->reply->send(std::move(response));
  requests_.erase(request);
}

void MemberMetrics::failed(RequestRef request, const std::string& cause) {
  const std::vector<std::string>& addresses = request->addresses;
  ++failures_total_;
  if (!std::exchange(warned_, true))
    world_.log->warn("failed to fetch /metrics from a member",
                     {{"address", addresses[request->failures]}, {"error", cause}});
  current_ = addresses[++request->failures % addresses.size()];
  if (request->failures < std::min(addresses.size(), kMemberMetricsAttemptsMax)) return fetch(request);
  request->reply->send(net::HttpResponse::text(500, "Internal server error\n"));
  requests_.erase(request);
}

void MemberMetrics::write_metrics(MetricsText& out) const {
  out.add("fairlead_proxy_member_metrics_failures_total", "counter", "Failed attempts to get a member's /metrics.",
          static_cast<double>(failures_total_));
  out.add("fairlead_proxy_member_metrics_requests", "gauge", "Open requests for a member's /metrics.",
          static_cast<double>(requests_.size()));
}

}  // namespace fairlead::proxy
