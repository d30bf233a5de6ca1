#include "server/proxy/member_metrics.h"

#include <utility>

namespace fairlead::proxy {
namespace {

std::string host_header(std::string_view address) {
  if (address.starts_with(tls::kTlsAddressPrefix)) address.remove_prefix(tls::kTlsAddressPrefix.size());
  return std::string(address.starts_with("unix:") ? "localhost" : address);
}

net::HttpResponse response_for(const Result<net::HttpResponse>& page) {
  if (!page.is_ok() || page->status != 200) return net::HttpResponse::text(500, "Internal server error\n");
  net::HttpResponse out;
  out.content_type = kMetricsType;
  out.body = page->body;
  return out;
}

}  // namespace

void MemberMetrics::serve(const std::string& address, net::HttpReplyPtr reply) {
  if (requests_.size() >= kMemberMetricsRequestsMax)
    return reply->send(net::HttpResponse::text(503, "too many open requests for /metrics\n"));
  const auto request = requests_.insert(requests_.end(), {std::move(reply), nullptr});
  request->page = std::make_unique<net::PageClient>(
      *world_.loop, tls::connect_http1(*world_.loop, *world_.net, address, tls_), host_header(address), "/metrics",
      kMemberMetricsTimeout,
      [this, request](const Result<net::HttpResponse>& page) {
        request->reply->send(response_for(page));
        requests_.erase(request);
      },
      kMemberMetricsBytesMax);
}

void MemberMetrics::write_metrics(MetricsText& out) const {
  out.add("fairlead_proxy_member_metrics_requests", "gauge", "Open requests for a member's /metrics.",
          static_cast<double>(requests_.size()));
}

}  // namespace fairlead::proxy
