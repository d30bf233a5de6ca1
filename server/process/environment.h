// Reads the environment variables of the process, and configures its signals and resource limits.
#pragma once

#include <optional>
#include <string>
#include <vector>

namespace fairlead::server {

std::optional<std::string> environment(const std::string& name);
// Returns all variables as "NAME=value".
std::vector<std::string> environment_lines();

// Ignores the signals that etcd ignores, blocks SIGTERM and SIGINT, raises the limit of open files and tunes the
// allocator. Call it before any thread starts, so that only the event loop receives the signals.
void prepare_process();

}  // namespace fairlead::server
