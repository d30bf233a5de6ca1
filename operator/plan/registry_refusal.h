// The error for a discovery service that denies access to a token, for example because it requires authentication.
#pragma once

namespace fairlead::plan {

// The prefix of such an error in Registry::error (observed.h). Retrying does not help.
inline constexpr const char* kDiscoveryAccessDenied = "the discovery service denied access to the token: ";

}  // namespace fairlead::plan
