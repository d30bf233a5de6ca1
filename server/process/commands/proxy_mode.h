// Runs the server as a proxy, for `--proxy on|readonly` or when discovery finds the cluster full. It forwards gRPC and
// HTTP from the client URLs to the members, which it finds through their peer URLs. Runs on the event loop.
#pragma once

#include <functional>
#include <memory>

#include "server/bootstrap/bootstrap.h"
#include "server/config/options.h"
#include "server/member/listeners.h"
#include "server/net/server.h"
#include "server/process/settings/tls_setup.h"

namespace fairlead::server {

// Returns true if --proxy is set or the data directory belongs to a proxy. Fails if a proxy would find member data.
Result<bool> starts_as_proxy(const io::World& world, const Options& options);

class ProxyMode {
 public:
  // `world.net` must be the plain network, without TLS.
  ProxyMode(const io::World& world, const Options& options, TlsSetup& tls);
  ~ProxyMode();

  // The proxy is listening when this returns. `on_fatal` runs on the loop if the flags yield no members.
  Status start(const server_member::Listeners& listeners, const net::ServerOptions& server_options,
               Bootstrap& bootstrap, std::function<void(const Status&)> on_fatal);

 private:
  class Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace fairlead::server
