// Fetches a member's HTTP endpoints with the client's TLS settings.
#pragma once

#include "base/http/client.h"
#include "ctl/client/client.h"
#include "server/diagnosis/metrics.h"

namespace fairlead::ctl {

using diagnosis::Metrics;

http::Response http_get(const std::string& endpoint, const std::string& path, const TlsOptions& tls,
                        std::chrono::nanoseconds timeout);
inline http::Response fetch_metrics(const std::string& endpoint, const TlsOptions& tls,
                                    std::chrono::nanoseconds timeout) {
  return http_get(endpoint, "/metrics", tls, timeout);
}

}  // namespace fairlead::ctl
