// Reads a v2 discovery URL: the cluster size at URL/_config/size, and one entry "NAME=PEER-URL" for each registered
// member. The first `size` entries by createdIndex form the cluster.
//
// The call blocks for at most kDiscoveryTimeout. Like the members, it uses no proxy and trusts only the system CAs.
// Errors appear in the cluster's status, so they contain neither the URL's secret path nor the response.
#pragma once

#include <chrono>
#include <cstddef>
#include <string>
#include <vector>

#include "base/status.h"

namespace fairlead::ops {

inline constexpr std::chrono::milliseconds kDiscoveryTimeout{5000};
inline constexpr size_t kDiscoveryResponseBytesMax = 1 << 20;

// Returns the cluster size, or 0 if none is set. Fails with plan::kOthersRegistered if one of the first `size` members
// is not in `names`.
Result<int> read_discovery_url(const std::string& url, const std::vector<std::string>& names,
                               std::chrono::milliseconds timeout = kDiscoveryTimeout);

}  // namespace fairlead::ops
