// Support for bootstrapping from a v2 discovery URL, as with etcd's --discovery.
//
// The operator stores such a URL in its v3 discovery settings, as the only endpoint and also as the token, because the
// server derives the initial member IDs from the URL. The cluster size is set when the URL is created.
#pragma once

#include <string_view>

namespace fairlead::plan {

// Tells a v2 discovery URL from a v3 discovery token, which never contains a colon.
inline bool is_discovery_url(std::string_view token) {
  return token.starts_with("http://") || token.starts_with("https://");
}

// The error text for a discovery URL that another cluster has already used.
inline constexpr const char* kOthersRegistered = "members of another cluster have registered";

}  // namespace fairlead::plan
