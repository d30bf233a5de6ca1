// Reads and writes the cluster size of a v3 discovery token, the key /_etcd/registry/TOKEN/_config/size in the
// discovery service (the "registry"). Its endpoints are tried in order, each for at most kCallTimeoutMs.
#pragma once

#include <string>
#include <vector>

#include "base/status.h"

namespace fairlead::member {

// Returns 0 if the key does not exist.
Result<int> read_registry_size(const std::vector<std::string>& endpoints, const std::string& token);
Status write_registry_size(const std::vector<std::string>& endpoints, const std::string& token, int size);

}  // namespace fairlead::member
