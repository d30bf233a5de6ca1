#include "server/api_v2/auth_rules.h"

#include <algorithm>
#include <set>

namespace fairlead::api_v2 {
namespace {

std::optional<v2::Node> find_record(const v2::Tree& tree, std::string_view directory, std::string_view name) {
  const std::optional<std::string> path = record_path(directory, name);
  return path ? tree.find(*path) : std::nullopt;
}

Status malformed(const v2::Node& node) {
  return data_loss("the v2 record " + std::string(node.path) + " is malformed: delete it and create it again");
}

// Only a pattern that ends with '*' covers a key's descendants.
bool matches(std::string_view pattern, std::string_view key, bool recursive) {
  if (pattern.ends_with('*')) return key.starts_with(pattern.substr(0, pattern.size() - 1));
  return !recursive && !pattern.empty() && key == pattern;
}

bool role_permits(const v2::Tree& tree, std::string_view name, const KeyAccess& access, bool recursive) {
  if (name == kRootName) return true;
  const Result<Role> role = find_role(tree, name);
  if (!role.is_ok()) return false;
  return std::ranges::any_of(items(access.write ? role->permissions.write : role->permissions.read),
                             [&](const std::string& pattern) { return matches(pattern, access.key, recursive); });
}

}  // namespace

std::optional<std::string> record_path(std::string_view directory, std::string_view name) {
  if (name.empty() || name.find('/') != std::string_view::npos) return std::nullopt;
  std::string path = std::string(directory).append("/").append(name);
  return v2::is_valid_path(path) ? std::optional(std::move(path)) : std::nullopt;
}

bool auth_enabled(const v2::Tree& tree) {
  const std::optional<v2::Node> node = tree.find(kEnabledPath);
  return node && node->value != "false";
}

Result<User> find_user(const v2::Tree& tree, std::string_view name) {
  const std::optional<v2::Node> node = find_record(tree, kUsersPath, name);
  if (!node) return not_found("auth: User " + std::string(name) + " does not exist.");
  std::optional<User> user = parse_user(node->value, JsonSource::kTree);
  if (!user || user->name != name) return malformed(*node);
  attach_root_role(*user);
  return *std::move(user);
}

Result<Role> find_role(const v2::Tree& tree, std::string_view name) {
  if (name == kRootName) return role_for_all_keys(name);
  const std::optional<v2::Node> node = find_record(tree, kRolesPath, name);
  if (!node) return not_found("auth: Role " + std::string(name) + " does not exist.");
  std::optional<Role> role = parse_role(node->value, JsonSource::kTree);
  if (!role || role->name != name) return malformed(*node);
  return *std::move(role);
}

Role role_for_all_keys(std::string_view name) {
  const std::vector<std::string> all{"/*"};
  return {std::string(name), {all, all}, std::nullopt, std::nullopt};
}

void attach_root_role(User& user) {
  if (user.name != kRootName || has_root_role(&user)) return;
  if (!user.roles) user.roles.emplace();
  user.roles->emplace_back(kRootName);
}

bool may_access(const v2::Tree& tree, const User* user, const KeyAccess& access) {
  // etcd ignores whether a guest's request is recursive, and clients rely on that.
  if (user == nullptr) return role_permits(tree, kGuestRole, access, false);
  const std::vector<std::string>& roles = items(user->roles);
  const std::set<std::string_view> distinct(roles.begin(), roles.end());
  return std::ranges::any_of(distinct,
                             [&](std::string_view role) { return role_permits(tree, role, access, access.recursive); });
}

bool has_root_role(const User* user) {
  if (user == nullptr) return false;
  const std::vector<std::string>& roles = items(user->roles);
  return std::find(roles.begin(), roles.end(), kRootName) != roles.end();
}

}  // namespace fairlead::api_v2
