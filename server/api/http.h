// Serves HTTP on the client and metrics ports. It checks Host and Origin, then routes the request to the gateway, the
// v2 API or another endpoint.
#pragma once

#include <functional>
#include <set>
#include <string>
#include <utility>

#include "server/api/debug_endpoints.h"
#include "server/api/health_endpoints.h"
#include "server/api/metrics.h"
#include "server/gateway/gateway.h"
#include "server/net/router.h"

namespace fairlead::api {

// If the handler serves the request, it takes ownership of the reply and returns true.
using PageServer = std::function<bool(const net::HttpRequest& request, net::HttpReplyPtr& reply)>;

// ApiOptions documents these fields.
struct HttpOptions {
  bool gateway_enabled = true;
  gateway::GatewayOptions gateway;
  std::set<std::string> cors;
  std::set<std::string> host_whitelist;
  PageServer serve_v2;
};

class HttpPages {
 public:
  HttpPages(const io::World& world, const node::Node& node, HealthPages& health, Metrics& metrics, DebugPages& debug,
            HttpOptions options)
      : world_(world), node_(node), health_(health), metrics_(metrics), debug_(debug), options_(std::move(options)) {}

  // The gateway calls `methods`.
  void add_client_pages(net::Router& pages, net::Router& methods);
  void add_metrics_pages(net::Router& router);

 private:
  void serve_client(net::Router& router, net::HttpRequest request, net::HttpReplyPtr reply);
  void serve_page(net::HttpRequest request, net::HttpReplyPtr reply, bool client_port);

  io::World world_;
  const node::Node& node_;
  HealthPages& health_;
  Metrics& metrics_;
  DebugPages& debug_;
  HttpOptions options_;
};

}  // namespace fairlead::api
