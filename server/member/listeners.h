// The addresses that a member listens on. Errors and log lines name the flag that an address came from.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "server/io/io.h"
#include "server/net/server.h"
#include "server/tls/handshakes.h"

namespace fairlead::server_member {

struct Endpoint {
  std::string address;  // "host:port", "[IPv6]:port" or "unix:PATH"
  std::optional<tls::ListenOptions> tls = std::nullopt;
};

// Endpoints that serve the same routes.
struct Listener {
  std::string_view flag;
  std::vector<Endpoint> endpoints = {};
};

struct Listeners {
  Listener peer{"listen-peer-urls"};
  Listener client{"listen-client-urls"};
  Listener client_http{"listen-client-http-urls"};  // if it has endpoints, `client` serves only gRPC
  Listener metrics{"listen-metrics-urls"};
};

// Checks that all addresses can be bound, then releases them so that clients cannot connect too early.
Status check_addresses(io::Net& net, const Listeners& listeners);

// Listens on all endpoints of `listener`. Returns the addresses and ports that the non-TLS endpoints were bound to.
Result<std::vector<std::string>> listen(net::Server& server, const Listener& listener, net::Router& router,
                                        io::Logger& log);

}  // namespace fairlead::server_member
