// Warns of settings that worked with another image of etcd, and would have no effect here.
#pragma once

#include <string>

#include "server/config/options.h"
#include "server/io/io.h"

namespace fairlead::server {

// Call this before a member starts with an empty data directory. It looks where images and packages keep etcd's data.
void warn_of_etcd_data_elsewhere(const io::World& world, const Options& options);

// Only the start script of the image for Bitnami's chart applies ETCD_ROOT_PASSWORD.
void warn_of_unused_root_password(io::Logger& log, const Environment& environment);

}  // namespace fairlead::server
