// Reserves a loopback subnet, 127.N.0.0/16, that no other fairlead-local process uses. Linux routes all of 127.0.0.0/8
// without configuration. Services get 127.N.0.x, and pods get the other addresses.
#pragma once

#include <string>

#include "operator/local/files.h"

namespace fairlead::local {

struct Network {
  std::string prefix;      // "127.N."
  Descriptor reservation;  // A lock on the subnet. The kernel releases it when the process exits.
};

// Fails if no subnet is free, or if another program has bound a member port (2379 to 2381) on all addresses.
Result<Network> reserve_network();

}  // namespace fairlead::local
