// Support for bootstrapping from a v2 discovery URL, as with etcd's --discovery.
//
// Bootstrap stores the URL as both its only endpoint and its token, because the server derives the initial member IDs
// from it. The cluster size is set when the URL is created; the operator only reads it.
#pragma once

#include <string_view>

namespace fairlead::plan {

// A v3 discovery token never contains a colon.
inline bool is_discovery_url(std::string_view token) {
  return token.starts_with("http://") || token.starts_with("https://");
}

// The value of Registry::error if foreign members have registered at the URL, which makes it unusable.
inline constexpr const char* kOthersRegistered = "members of another cluster have registered";

}  // namespace fairlead::plan
