// A part of the loopback network, 127.N.0.0/16, that no other instance on this machine uses. Linux answers for all of
// 127.0.0.0/8 without any set-up. Services get 127.N.0.x, pods the rest.
#pragma once

#include <string>

#include "operator/local/files.h"

namespace fairlead::local {

struct Network {
  std::string prefix;      // "127.N."
  Descriptor reservation;  // the kernel frees it however the process ends
};

// Fails also when members could not listen in it.
Result<Network> reserve_network();

}  // namespace fairlead::local
