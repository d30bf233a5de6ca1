// Support for bootstrapping from a v2 discovery URL, as with etcd's --discovery.
//
// The planner's bootstrap settings use the URL as both the only discovery endpoint and the token, because the server
// derives the initial member IDs from it. The cluster size is set when the URL is created; the operator only reads it.
#pragma once

#include <string_view>

namespace fairlead::plan {

// A v3 discovery token never contains a colon.
inline bool is_discovery_url(std::string_view token) {
  return token.starts_with("http://") || token.starts_with("https://");
}

// The error that the planner receives for a discovery URL that another cluster has already used.
inline constexpr const char* kOthersRegistered = "members of another cluster have registered";

}  // namespace fairlead::plan
