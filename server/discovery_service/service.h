// The discovery service of one member (docs/discovery-service.md): it puts its routes beside the member's API, or in
// the place of it.
//
// Threads: the loop. It must outlive the net::Server and die before the Node.
#pragma once

#include "server/discovery_service/endpoints.h"
#include "server/discovery_service/options.h"
#include "server/discovery_service/registry.h"
#include "server/discovery_service/v2_protocol.h"
#include "server/discovery_service/v3_protocol.h"
#include "server/net/router.h"

namespace fairlead::telemetry {
class Page;
}

namespace fairlead::discovery_service {

class Service {
 public:
  Service(const io::World& world, node::Node& node, Options options, RequireRoot require_root);
  void start() { registry_.start(); }  // after the node's start, before the servers are made

  // Takes the reply if the request is for /, /new or a token. The API's HTTP handler asks this before its own pages.
  bool serve(const net::HttpRequest& request, net::HttpReplyPtr& reply);
  // Takes the calls for its tokens from a router with the whole API.
  void add_routes_beside(net::Router& api);
  // Fills an empty router with what strangers may use. `api` has the whole API, and must outlive it.
  void add_public_routes(net::Router& router, net::Router& api);

  void add_metrics(telemetry::Page& page);

 private:
  void serve_public(const net::HttpHandler& api, net::HttpRequest request, net::HttpReplyPtr reply);

  Options options_;
  Registry registry_;
  Pages pages_;
  V2Protocol v2_;
  V3Protocol v3_;
};

}  // namespace fairlead::discovery_service
