// The error for a discovery service that denies access to a token, for example because it requires authentication.
#pragma once

namespace fairlead::plan {

// Registry::error starts with this prefix. Retrying does not help.
inline constexpr const char* kRegistryRefuses = "the discovery service denied access to the token: ";

}  // namespace fairlead::plan
