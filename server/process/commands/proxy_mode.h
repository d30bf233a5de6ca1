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

// Returns true if --proxy is set or a proxy has used the data directory. In both cases, it fails if the directory holds
// a member's data.
Result<bool> starts_as_proxy(const io::World& world, const Options& options);

class ProxyMode {
 public:
  // `world.net` must be the plain network, without TLS.
  ProxyMode(const io::World& world, const Options& options, TlsSetup& tls);
  ~ProxyMode();

  // Starts listening. `bootstrap` then finds the members from flags or discovery; if that fails, `on_fatal` is called.
  Status start(const server_member::Listeners& listeners, const net::ServerOptions& server_options,
               Bootstrap& bootstrap, std::function<void(const Status&)> on_fatal);

 private:
  class Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace fairlead::server
