// Answers probes until a member that replaces etcd can answer them itself: /livez succeeds, and all else fails.
#pragma once

#include <memory>

#include "server/member/listeners.h"
#include "server/net/router.h"
#include "server/net/server.h"

namespace fairlead::server {

class StartupProbes {
 public:
  // Listens on the metrics URLs and on those client URLs that can serve HTTP without accepting gRPC connections.
  static Result<std::unique_ptr<StartupProbes>> start(const io::World& world,
                                                      const server_member::Listeners& listeners);

  // Releases the metrics URLs for the member. The client URLs are served until destruction.
  void end_import();

 private:
  explicit StartupProbes(const io::World& world);
  net::HttpResponse respond(const net::HttpRequest& request) const;

  io::World world_;
  net::Router router_;
  net::Router http1_router_;  // closes HTTP/2 connections, so that gRPC clients turn to another member
  std::unique_ptr<net::Server> metrics_server_;
  std::unique_ptr<net::Server> client_server_;
};

}  // namespace fairlead::server
