// `--proxy on|readonly`, and a server that discovery has no place for: the gRPC proxy and the forwarding of HTTP on the
// client URLs, for the members that the cluster's peer ports name. It is never a member.
//
// Threads: the loop.
#pragma once

#include <functional>
#include <memory>

#include "server/bootstrap/bootstrap.h"
#include "server/config/options.h"
#include "server/member/listeners.h"
#include "server/net/server.h"
#include "server/process/settings/tls_setup.h"

namespace fairlead::server {

// By --proxy, or because the data directory is a proxy's. An error where it is a member's too.
Result<bool> starts_as_proxy(const io::World& world, const Options& options);

class ProxyMode {
 public:
  // world.net: without TLS.
  ProxyMode(const io::World& world, const Options& options, TlsSetup& tls);
  ~ProxyMode();

  // Serves when it returns. `on_fatal` runs on the loop if the flags lead to no members.
  Status start(const server_member::Listeners& listeners, const net::ServerOptions& server_options,
               Bootstrap& bootstrap, std::function<void(const Status&)> on_fatal);

 private:
  class Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace fairlead::server
