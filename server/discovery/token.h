// v3 discovery: a token in the key space of another cluster.
//
// Under /_etcd/registry/TOKEN there is _config/size, put there by whoever made the token, and members/ID for each
// member that came: "NAME=URL,NAME=URL".
//
// TLS: the net of the world dials "tls:HOST:PORT" (server/tls/net.h).
// Protocol: etcd's --discovery-token, --discovery-endpoints.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "server/discovery/registry.h"
#include "server/io/io.h"

namespace fairlead::discovery {

struct TokenRequest {
  std::string token;
  std::vector<std::string> endpoints;  // "http://host:port", "https://host:port" or "host:port"
  io::Nanos dial_timeout = 2 * io::kSecond;
  io::Nanos request_timeout = 5 * io::kSecond;
  io::Nanos keepalive_time = 2 * io::kSecond;
  io::Nanos keepalive_timeout = 6 * io::kSecond;
  std::string user, password;      // empty: not authenticated
  bool secure_by_default = false;  // TLS for endpoints without a scheme
};

std::unique_ptr<Registry> registry_of_token(const io::World& world, TokenRequest request);

}  // namespace fairlead::discovery
