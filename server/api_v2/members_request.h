// The body of POST and PUT /v2/members. Errors are kInvalidArgument, in the words of Go's JSON and of etcd's URLs.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"

namespace fairlead::api_v2 {

// Sorted; at least one.
Result<std::vector<std::string>> parse_peer_urls(std::string_view body);

}  // namespace fairlead::api_v2
