// Mode Discovery with a URL of the v2 discovery protocol, as with etcd's --discovery.
//
// The URL is both the only endpoint and the token of its Bootstrap: the server makes the IDs of the initial members
// from it, as it does from a token. Whoever made the URL gave it its size. The operator only reads it.
#pragma once

#include <string_view>

namespace fairlead::plan {

// No token of v3 discovery has a colon.
inline bool is_discovery_url(std::string_view token) {
  return token.starts_with("http://") || token.starts_with("https://");
}

// Registry::error when other members have taken places of the initial ones. The URL is of no use to them then.
inline constexpr const char* kOthersRegistered = "members of another cluster have registered";

}  // namespace fairlead::plan
