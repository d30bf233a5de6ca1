// Validates the flags of the discovery service and applies the defaults of `fairlead discovery`.
#pragma once

#include "base/status.h"
#include "server/config/options.h"

namespace fairlead::server {

// complete_options() calls this before it fills in the data directory and the initial cluster.
Status complete_discovery_service_options(Options& options);

}  // namespace fairlead::server
