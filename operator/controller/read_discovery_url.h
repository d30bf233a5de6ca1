// Reads what a URL of the v2 discovery protocol holds: URL/_config/size, and below URL a key "NAME=PEER-URL" for each
// member that has registered. The first `size` of them by createdIndex are the cluster.
//
// Blocking, at most kDiscoveryTimeout. As for the members, no proxy is used and https needs an authority of the system.
// Errors reach the cluster's status. They quote neither the URL's path, which is a secret, nor a response.
#pragma once

#include <chrono>
#include <cstddef>
#include <string>
#include <vector>

#include "base/status.h"

namespace fairlead::ops {

inline constexpr std::chrono::milliseconds kDiscoveryTimeout{5000};
inline constexpr size_t kDiscoveryResponseBytesMax = 1 << 20;

// The size; 0: the URL has none. Fails with plan::kOthersRegistered if a member of the cluster is not among `names`.
Result<int> read_discovery_url(const std::string& url, const std::vector<std::string>& names,
                               std::chrono::milliseconds timeout = kDiscoveryTimeout);

}  // namespace fairlead::ops
