// A discovery service may answer, and refuse to show a token, as when it asks for a user.
#pragma once

namespace fairlead::plan {

// Registry::error begins with it then. Waiting does not help.
inline constexpr const char* kRegistryRefuses = "the discovery service denied access to the token: ";

}  // namespace fairlead::plan
