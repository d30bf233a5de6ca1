// Serves two HTTP endpoints of the etcd discovery service: /new creates a token, under which a new cluster's members
// register, and / shows usage and status. Runs on the event loop and must outlive the net::Server.
#pragma once

#include <functional>
#include <string>
#include <utility>

#include "server/api_v2/response.h"
#include "server/discovery_service/registry.h"

namespace fairlead::discovery_service {

// Checks that a request comes from a user with the root role, and passes the result to `use`. All requests pass while
// authentication is disabled.
using RequireRoot = std::function<void(const net::HttpRequest& request, std::function<void(const Status&)> use)>;

class Endpoints {
 public:
  Endpoints(const node::Node& node, Registry& registry, RequireRoot require_root)
      : node_(node), registry_(registry), require_root_(std::move(require_root)) {}

  void serve_new(const net::HttpRequest& request, const api_v2::Reply& reply);
  void serve_status(const net::HttpRequest& request, const api_v2::Reply& reply);

 private:
  void create_token(size_t size, const std::string& client, const std::string& url, const api_v2::Reply& reply);
  void reject(const Rejection& rejection, net::HttpReply& reply);
  bool needs_root() const;  // Returns whether /new requires the root role.
  std::string service_url(const net::HttpRequest& request) const;

  const node::Node& node_;
  Registry& registry_;  // creates and stores the tokens
  RequireRoot require_root_;
};

}  // namespace fairlead::discovery_service
