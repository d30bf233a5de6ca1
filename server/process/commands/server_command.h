// The default command: runs a cluster member, or a proxy with --proxy, until a signal or a fatal error.
#pragma once

#include <string>
#include <vector>

namespace fairlead::server {

// Returns the exit code of the process.
int run_server(const std::string& program, const std::vector<std::string>& args);

}  // namespace fairlead::server
