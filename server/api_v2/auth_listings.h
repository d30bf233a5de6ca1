// Pure functions that build the responses to GET /v2/auth/users and /v2/auth/roles. Passwords are omitted.
//
// Errors: kNotFound for an unknown name, kDataLoss for malformed data, and kOutOfRange above kAuthListingBytesMax.
#pragma once

#include <string>
#include <string_view>

#include "server/api_v2/auth_rules.h"

namespace fairlead::api_v2 {

// the user list can be large, as it repeats each user's roles in full
constexpr size_t kAuthListingBytesMax = 64 << 20;

Result<std::string> user_listing(const v2::Tree& tree, std::string_view name);
Result<std::string> users_listing(const v2::Tree& tree);
Result<std::string> role_listing(const v2::Tree& tree, std::string_view name);
Result<std::string> roles_listing(const v2::Tree& tree);

}  // namespace fairlead::api_v2
