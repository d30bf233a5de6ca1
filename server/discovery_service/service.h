// Lets a member act like discovery.etcd.io, where the members of a new cluster find each other under a shared token
// (docs/discovery.md). Runs on the event loop. It must outlive the net::Server and be destroyed before `node`.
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
  void start() { registry_.start(); }  // Call it after the node starts and before the servers are created.

  // Handles requests for /, /new and tokens, and returns false for others. The API's HTTP handler calls it first.
  bool serve(const net::HttpRequest& request, net::HttpReplyPtr& reply);
  // Adds discovery to `api`, the router of the full etcd API, by intercepting the calls that concern discovery tokens.
  void add_routes_beside(net::Router& api);
  // Fills the empty `router` with routes for anonymous clients. `api` serves the full API and must outlive `router`.
  void add_public_routes(net::Router& router, net::Router& api);

  void add_metrics(telemetry::Page& page);

 private:
  void serve_public(const net::HttpHandler& api, net::HttpRequest request, net::HttpReplyPtr reply);

  Options options_;
  Registry registry_;    // stores the tokens and their registrations
  Endpoints endpoints_;  // serves / and /new
  V2Protocol v2_;
  V3Protocol v3_;
};

}  // namespace fairlead::discovery_service
