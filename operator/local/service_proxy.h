// Replaces kube-proxy: listens on cluster IPs and forwards TCP connections to a Service's endpoints, round-robin.
// Connections are served on a background thread. The methods are not thread-safe.
#pragma once

#include <compare>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/status.h"

namespace fairlead::local {

inline constexpr long kProxiedConnectionsMax = 2048;  // 32 KiB each; more are closed at once

struct Address {
  std::string ip;
  uint16_t port = 0;
  auto operator<=>(const Address&) const = default;
};
using Routes = std::map<Address, std::vector<Address>>;  // endpoints by cluster IP and port

class ServiceProxy {
 public:
  ServiceProxy();
  ~ServiceProxy();

  // Keeps existing connections open. If one address cannot be bound, returns an error and still serves the others.
  Status set_routes(const Routes& routes);

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace fairlead::local
