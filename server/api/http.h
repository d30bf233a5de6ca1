// Serves HTTP on the client and metrics ports. It checks Host and Origin, then routes the request to the gateway, the
// v2 API or another endpoint.
#pragma once

#include <functional>
#include <set>
#include <string>
#include <utility>

#include "server/api/access.h"
#include "server/api/debug_endpoints.h"
#include "server/api/health_endpoints.h"
#include "server/api/metrics.h"
#include "server/gateway/gateway.h"
#include "server/net/router.h"

namespace fairlead::api {

// If the handler serves the request, it takes ownership of the reply and returns true.
using EndpointHandler = std::function<bool(const net::HttpRequest& request, net::HttpReplyPtr& reply)>;

// It may replace the reply. It returns false if it has rejected the request.
using HttpAudit = std::function<bool(const net::HttpRequest& request, HttpAccess access, net::HttpReplyPtr& reply)>;

struct HttpOptions {
  bool gateway_enabled = true;  // whether to serve the JSON gateway to the gRPC API
  gateway::GatewayOptions gateway;
  std::set<std::string> cors;            // allowed origins; empty or "*" allows all
  std::set<std::string> host_whitelist;  // allowed hosts of requests without TLS; empty or "*" allows all
  EndpointHandler serve_v2;              // may be empty
  HttpAudit audit;                       // may be empty
};

class HttpEndpoints {
 public:
  HttpEndpoints(const io::World& world, const node::Node& node, HealthEndpoints& health, Metrics& metrics,
                DebugEndpoints& debug, HttpOptions options)
      : world_(world), node_(node), health_(health), metrics_(metrics), debug_(debug), options_(std::move(options)) {}

  // Installs the HTTP handler in `endpoints`. The JSON gateway calls the gRPC methods in `methods`.
  void add_client_endpoints(net::Router& endpoints, net::Router& methods);
  void add_metrics_endpoints(net::Router& router);
  void set_console(EndpointHandler handler) { console_ = std::move(handler); }  // Its responses get no CORS headers.
  const gateway::GatewayOptions& gateway_options() const { return options_.gateway; }

 private:
  void serve_client(net::Router& router, net::HttpRequest request, net::HttpReplyPtr reply);
  void serve_endpoint(net::HttpRequest request, net::HttpReplyPtr reply, bool client_port);

  io::World world_;  // event loop, network, disk and logger
  const node::Node& node_;
  HealthEndpoints& health_;
  Metrics& metrics_;
  DebugEndpoints& debug_;
  HttpOptions options_;
  EndpointHandler console_;
};

}  // namespace fairlead::api
