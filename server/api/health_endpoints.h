// Serves /health, /livez and /readyz. The response bodies that probes and scripts parse are identical to etcd's.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/net/http.h"
#include "server/node/node.h"
#include "server/telemetry/metrics_page.h"

namespace fairlead::api {

// Returns the complete HTTP response to a probe when the event loop has been blocked for `stalled`. Thread-safe.
std::string stalled_probe_response(std::string_view path, io::Nanos stalled);

class HealthEndpoints {
 public:
  explicit HealthEndpoints(node::Node& node) : node_(node) {}

  void health(const net::HttpRequest& request, net::HttpReplyPtr reply);
  // Serves /readyz if `ready` is set, and /livez otherwise.
  void checks(const net::HttpRequest& request, net::HttpReplyPtr reply, bool ready);
  void add_metrics(telemetry::Page& page) const;

 private:
  struct CheckCount {
    bool last_succeeded = false;
    uint64_t succeeded = 0, failed = 0;
  };

  std::string alarm_reason(const std::vector<std::string>& excluded) const;  // `excluded`: alarm types to ignore
  std::string corruption_reason() const;  // describes a CORRUPT alarm or damaged data; empty if the check passes

  node::Node& node_;
  uint64_t health_success_ = 0;
  uint64_t health_failures_ = 0;
  std::map<std::pair<std::string, std::string>, CheckCount> health_checks_;  // {livez or readyz, name}
};

}  // namespace fairlead::api
