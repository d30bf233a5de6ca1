#include "server/api_v2/auth_plans.h"

#include <set>
#include <utility>

namespace fairlead::api_v2 {
namespace {

using Set = std::set<std::string>;

Status conflict(const std::string& text) { return {Code::kAlreadyExists, "auth: " + text}; }
Status forbidden(const std::string& text) { return {Code::kPermissionDenied, "auth: " + text}; }
Status err_invalid_json() { return invalid_argument("Invalid JSON in request body."); }
Status err_root_role() { return forbidden("Cannot modify role root: is root role."); }

Set set_of(const StringList& list) { return {items(list).begin(), items(list).end()}; }
StringList list_of(const Set& set) { return std::vector<std::string>(set.begin(), set.end()); }
bool has_any(const std::optional<Permissions>& permissions) { return permissions && !permissions->empty(); }
bool changes_roles(const User& request) { return !items(request.grant).empty() || !items(request.revoke).empty(); }
bool changes_permissions(const Role& request) { return has_any(request.grant) || has_any(request.revoke); }

Result<std::string> path_of(std::string_view directory, std::string_view name) {
  std::optional<std::string> path = record_path(directory, name);
  if (!path) return invalid_argument("Invalid path");
  return *std::move(path);
}

AuthWrite write_at(const v2::Tree& tree, std::string_view path, std::optional<std::string> value) {
  AuthWrite write{std::string(path), std::move(value), std::nullopt};
  if (const std::optional<v2::Node> node = tree.find(path)) write.modified_index = node->modified_index;
  return write;
}

AuthPlan plan_of(AuthWrite write, std::string_view event, int status = 200, std::string body = {}) {
  return {{std::move(write)}, event, status, std::move(body)};
}

std::string without_password(User user) {
  user.password.clear();
  return user_json(user);
}

Result<AuthPlan> create_user(const v2::Tree& tree, const std::string& path, User user) {
  if (user.password.empty())
    return invalid_argument("auth: Cannot create user " + user.name + " with an empty password");
  if (tree.find(path)) return conflict("User " + user.name + " already exists.");
  const int status = items(user.roles).empty() ? 201 : 200;  // as in etcd
  attach_root_role(user);
  return plan_of(write_at(tree, path, user_json(user)), "added a v2 user", status, without_password(user));
}

Result<AuthPlan> update_user(const v2::Tree& tree, const std::string& path, const User& request) {
  ASSIGN_OR_RETURN(User user, find_user(tree, request.name));
  Set roles = set_of(user.roles);
  for (const std::string& role : items(request.grant))
    if (!roles.insert(role).second) return conflict("Granting duplicate role " + role + " for user " + user.name);
  for (const std::string& role : items(request.revoke))
    if (roles.erase(role) == 0) return conflict("Revoking ungranted role " + role + " for user " + user.name);
  if (request.password.empty() && user.roles == list_of(roles))
    return invalid_argument("auth: User not updated. Use grant/revoke/password to update the user.");
  user.roles = list_of(roles);
  if (!request.password.empty()) user.password = request.password;
  return plan_of(write_at(tree, path, user_json(user)), "updated a v2 user", 200, without_password(user));
}

// Revoking a pattern that was not granted is not an error.
Result<StringList> merge_patterns(const StringList& old, const StringList& grant, const StringList& revoke,
                                  const std::string& kind) {
  Set patterns = set_of(old);
  for (const std::string& pattern : items(grant))
    if (!patterns.insert(pattern).second) return conflict("Granting duplicate " + kind + " permission " + pattern);
  for (const std::string& pattern : items(revoke)) patterns.erase(pattern);
  return list_of(patterns);
}

Result<AuthPlan> update_role(const v2::Tree& tree, const std::string& path, const Role& request) {
  ASSIGN_OR_RETURN(const Role old, find_role(tree, request.name));
  const Permissions grant = request.grant.value_or(Permissions()), revoke = request.revoke.value_or(Permissions());
  Role role;
  role.name = old.name;
  ASSIGN_OR_RETURN(role.permissions.read, merge_patterns(old.permissions.read, grant.read, revoke.read, "read"));
  ASSIGN_OR_RETURN(role.permissions.write, merge_patterns(old.permissions.write, grant.write, revoke.write, "write"));
  if (role == old) return invalid_argument("auth: Role not updated. Use grant/revoke to update the role.");
  return plan_of(write_at(tree, path, role_json(role)), "updated a v2 role", 200, role_json(role));
}

}  // namespace

v2::Command AuthWrite::command() const {
  v2::Command command;
  command.method = value ? v2::Method::kPut : v2::Method::kDelete;
  command.path = path;
  if (value) command.value = *value;
  command.prev_exist = modified_index.has_value();
  command.prev_index = modified_index.value_or(0);
  return command;
}

Result<User> read_user_request(std::string_view name, std::string_view body) {
  std::optional<User> user = parse_user(body, JsonSource::kRequest);
  if (!user) return err_invalid_json();
  if (user->name != name) return invalid_argument("User JSON name does not match the name in the URL");
  if (changes_roles(*user) && !items(user->roles).empty())
    return invalid_argument("User JSON contains both roles and grant/revoke");
  return *std::move(user);
}

Result<Role> read_role_request(std::string_view name, std::string_view body) {
  std::optional<Role> role = parse_role(body, JsonSource::kRequest);
  if (!role) return err_invalid_json();
  if (role->name != name) return invalid_argument("Role JSON name does not match the name in the URL");
  if (changes_permissions(*role) && !role->permissions.empty())
    return invalid_argument("Role JSON contains both permissions and grant/revoke");
  return *std::move(role);
}

Result<AuthPlan> plan_put_user(const v2::Tree& tree, const User& request) {
  ASSIGN_OR_RETURN(const std::string path, path_of(kUsersPath, request.name));
  const bool update = changes_roles(request) || (items(request.roles).empty() && tree.find(path));
  return update ? update_user(tree, path, request) : create_user(tree, path, request);
}

// Authentication must never be enabled without a root user. Deleting root therefore rewrites the auth-enabled flag
// first, and enabling rewrites root first. If both run concurrently, one fails its condition.
Result<AuthPlan> plan_delete_user(const v2::Tree& tree, std::string_view name) {
  if (name == kRootName && auth_enabled(tree)) return forbidden("Cannot delete root user while auth is enabled.");
  ASSIGN_OR_RETURN(const std::string path, path_of(kUsersPath, name));
  if (!tree.find(path)) return not_found("auth: User " + std::string(name) + " does not exist");
  AuthPlan plan = plan_of(write_at(tree, path, std::nullopt), "deleted a v2 user");
  if (name == kRootName) plan.writes.insert(plan.writes.begin(), write_at(tree, kEnabledPath, "false"));
  return plan;
}

Result<AuthPlan> plan_enable(const v2::Tree& tree) {
  if (auth_enabled(tree)) return conflict("already enabled");
  const Result<User> root = find_user(tree, kRootName);
  if (!root.is_ok()) return conflict("No root user available, please create one");
  ASSIGN_OR_RETURN(const std::string root_path, path_of(kUsersPath, kRootName));
  ASSIGN_OR_RETURN(const std::string guest_path, path_of(kRolesPath, kGuestRole));
  AuthPlan plan = plan_of(write_at(tree, root_path, user_json(*root)), "enabled v2 authentication");
  if (!tree.find(guest_path))
    plan.writes.push_back(write_at(tree, guest_path, role_json(role_for_all_keys(kGuestRole))));
  plan.writes.push_back(write_at(tree, kEnabledPath, "true"));
  return plan;
}

Result<AuthPlan> plan_disable(const v2::Tree& tree) {
  if (!auth_enabled(tree)) return conflict("already disabled");
  return plan_of(write_at(tree, kEnabledPath, "false"), "disabled v2 authentication");
}

Result<AuthPlan> plan_put_role(const v2::Tree& tree, const Role& request) {
  if (request.name == kRootName) return err_root_role();
  ASSIGN_OR_RETURN(const std::string path, path_of(kRolesPath, request.name));
  if (changes_permissions(request)) return update_role(tree, path, request);
  if (tree.find(path)) return conflict("Role " + request.name + " already exists.");
  return plan_of(write_at(tree, path, role_json(request)), "created a v2 role", 201, role_json(request));
}

Result<AuthPlan> plan_delete_role(const v2::Tree& tree, std::string_view name) {
  if (name == kRootName) return err_root_role();
  ASSIGN_OR_RETURN(const std::string path, path_of(kRolesPath, name));
  if (!tree.find(path)) return not_found("auth: Role " + std::string(name) + " doesn't exist.");
  return plan_of(write_at(tree, path, std::nullopt), "deleted a v2 role");
}

}  // namespace fairlead::api_v2
