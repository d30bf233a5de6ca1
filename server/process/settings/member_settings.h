// Sizes a member's caches and buffers from its flags and from the memory of its control group or machine.
#pragma once

#include "server/config/options.h"
#include "server/member/member.h"

namespace fairlead::server {

void set_memory_limits(const Options& options, server_member::Settings& settings);

}  // namespace fairlead::server
