// The flags of the discovery service: what they must fit, and the defaults of `fairlead discovery`.
#pragma once

#include "base/status.h"
#include "server/config/options.h"

namespace fairlead::server {

// Part of complete_options, before it fills in the data directory and the initial cluster.
Status complete_discovery_service_options(Options& options);

}  // namespace fairlead::server
