// kube-proxy's part: listens at cluster IPs, and joins each TCP connection to one of the Service's endpoints, in turn.
//
// Threads: call from one; connections are served by a thread of its own.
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

  // Open connections stay. If it cannot listen at one address it says so, and serves the others.
  Status set_routes(const Routes& routes);

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace fairlead::local
