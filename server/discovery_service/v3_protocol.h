// Serves etcd's v3 discovery protocol: Range, Put and Watch on the keys under a discovery token (v3_keys.h).
//
// Each *_method() returns a gRPC handler that serves discovery calls and passes all others to `fallback`, the regular
// KV or Watch handler. If `fallback` is empty, those other calls are rejected.
//
// Runs on the event loop and must outlive the net::Server.
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "proto/rpc.pb.h"
#include "server/discovery_service/registry.h"
#include "server/net/router.h"

namespace fairlead::discovery_service {

class V3Protocol {
 public:
  V3Protocol(io::Loop& loop, node::Node& node, Registry& registry) : loop_(loop), node_(node), registry_(registry) {}

  net::UnaryMethod range_method(net::UnaryMethod fallback);
  net::UnaryMethod put_method(net::UnaryMethod fallback);
  net::StreamMethod watch_method(net::StreamMethod fallback);

 private:
  template <typename Request>
  using Handler = void (V3Protocol::*)(const net::CallRef& call, const Request& request);
  template <typename Request>
  net::UnaryMethod unary_method(Handler<Request> handler, net::UnaryMethod fallback);

  void range(const net::CallRef& call, const etcdserverpb::RangeRequest& request);
  void put(const net::CallRef& call, const etcdserverpb::PutRequest& request);
  // True if the discovery token exists, or if authentication is enabled and the call has no credentials.
  bool is_for_service(const net::ServerCall& call, std::string_view token) const;
  void reject(const net::CallRef& call, const Rejection& rejection);

  io::Loop& loop_;
  node::Node& node_;
  Registry& registry_;  // stores the tokens and their registrations
};

}  // namespace fairlead::discovery_service
