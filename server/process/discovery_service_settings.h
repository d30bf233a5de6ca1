// From flags to the settings of a member that is a discovery service.
#pragma once

#include "server/config/options.h"
#include "server/member/member.h"

namespace fairlead::server {

// Last, when all other settings are made.
void set_discovery_service(const Options& options, server_member::Settings& settings);

}  // namespace fairlead::server
