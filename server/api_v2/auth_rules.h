// Pure functions that read users, roles and the auth-enabled flag from the v2 tree and evaluate permissions.
//
// A malformed record grants no access. Errors: kNotFound with etcd's message, and kDataLoss for a malformed record.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/status.h"
#include "server/api_v2/auth_records.h"
#include "server/state/v2_tree.h"

namespace fairlead::api_v2 {

namespace v2 = state::v2;

constexpr std::string_view kEnabledPath = "/2/enabled";
constexpr std::string_view kUsersPath = "/2/users";
constexpr std::string_view kRolesPath = "/2/roles";
static_assert(v2::parent_of(kEnabledPath) == v2::kAuthRoot);

constexpr std::string_view kRootName = "root";  // both a user name and a role name
constexpr std::string_view kGuestRole = "guest";

// Returns the path of a user or role, or nullopt if `name` is empty, is "." or "..", or contains a slash.
std::optional<std::string> record_path(std::string_view directory, std::string_view name);

// Returns true if the flag is set or malformed.
bool auth_enabled(const v2::Tree& tree);
Result<User> find_user(const v2::Tree& tree, std::string_view name);
Result<Role> find_role(const v2::Tree& tree, std::string_view name);
Role role_for_all_keys(std::string_view name);
void attach_root_role(User& user);  // does nothing unless the user is root

struct KeyAccess {
  std::string key;  // without "/1", the internal directory of client keys
  bool write = false;
  bool recursive = false;
};

// A null user is a guest.
bool may_access(const v2::Tree& tree, const User* user, const KeyAccess& access);
bool has_root_role(const User* user);

}  // namespace fairlead::api_v2
