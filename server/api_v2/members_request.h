// Parses the body of POST and PUT /v2/members. Errors are kInvalidArgument, with the same messages as in etcd.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"

namespace fairlead::api_v2 {

// Returns a sorted, non-empty list.
Result<std::vector<std::string>> parse_peer_urls(std::string_view body);

}  // namespace fairlead::api_v2
