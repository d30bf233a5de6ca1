// Logs the member's settings at startup. It uses etcd's field names, so that tools that parse etcd's log still work.
#pragma once

#include "server/config/options.h"
#include "server/io/io.h"

namespace fairlead::server {

// Logs "starting an etcd server" with the effective settings, except secrets. A negative quota means no limit.
// `initialized` means that the data directory already holds a member.
void log_settings(io::Logger& log, const Options& options, int64_t quota_bytes, bool initialized);
// Logs etcd's warning for each deprecated flag that is set.
void log_deprecated_flags(io::Logger& log, const Options& options);
// Removes discovery passwords from a command line, because /debug/vars shows it without authentication.
std::vector<std::string> without_passwords(std::vector<std::string> command_line);

}  // namespace fairlead::server
