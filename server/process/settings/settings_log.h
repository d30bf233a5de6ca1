// The lines of a start that tell with which settings the member runs: under etcd's names for them, so that what reads
// etcd's log finds them here.
#pragma once

#include "server/config/options.h"
#include "server/io/io.h"

namespace fairlead::server {

// "starting an etcd server" with what is in force, defaults included. No secrets. quota_bytes: negative: none.
void log_settings(io::Logger& log, const Options& options, int64_t quota_bytes, bool initialized);
// A warning for each flag that was given and that etcd is about to drop, in etcd's words.
void log_deprecated_flags(io::Logger& log, const Options& options);
// For /debug/vars, which anybody may read: without the passwords of the flags for discovery.
std::vector<std::string> without_passwords(std::vector<std::string> command_line);

}  // namespace fairlead::server
