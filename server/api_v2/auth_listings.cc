#include "server/api_v2/auth_listings.h"

#include <map>
#include <set>

#include "base/text.h"

namespace fairlead::api_v2 {
namespace {

using RoleBodies = std::map<std::string, Result<std::string>>;  // so that a role is parsed once for all its users

std::set<std::string_view> names_in(const v2::Tree& tree, std::string_view directory) {
  std::set<std::string_view> names;
  for (auto node = tree.next_child(directory, {}); node; node = tree.next_child(directory, node->path))
    names.insert(node->path.substr(directory.size() + 1));
  return names;
}

Status append_item(std::string& list, std::string_view item) {
  if (list.size() + item.size() > kAuthListingBytesMax)
    return {Code::kOutOfRange, "the list of v2 users or roles exceeds " + std::to_string(kAuthListingBytesMax) +
                                   " bytes; request them by name"};
  list.append(list.empty() ? "" : ",").append(item);
  return {};
}

Result<std::string> user_with_roles(const v2::Tree& tree, std::string_view name, bool skip_missing,
                                    RoleBodies& bodies) {
  ASSIGN_OR_RETURN(const User user, find_user(tree, name));
  std::string roles;
  for (const std::string& role : items(user.roles)) {
    auto body = bodies.find(role);
    if (body == bodies.end()) body = bodies.emplace(role, role_listing(tree, role)).first;
    if (!body->second.is_ok() && skip_missing) continue;
    RETURN_IF_ERROR(body->second.status());
    RETURN_IF_ERROR(append_item(roles, *body->second));
  }
  const std::string head = R"({"user":)" + json_string(user.name, JsonEscapes::kHtml);
  return roles.empty() ? head + "}" : head + R"(,"roles":[)" + roles + "]}";
}

}  // namespace

Result<std::string> user_listing(const v2::Tree& tree, std::string_view name) {
  RoleBodies bodies;
  return user_with_roles(tree, name, false, bodies);
}

Result<std::string> users_listing(const v2::Tree& tree) {
  RoleBodies bodies;
  std::string users;
  for (const std::string_view name : names_in(tree, kUsersPath)) {
    ASSIGN_OR_RETURN(const std::string user, user_with_roles(tree, name, true, bodies));
    RETURN_IF_ERROR(append_item(users, user));
  }
  return users.empty() ? std::string(R"({"users":null})") : R"({"users":[)" + users + "]}";
}

Result<std::string> role_listing(const v2::Tree& tree, std::string_view name) {
  ASSIGN_OR_RETURN(const Role role, find_role(tree, name));
  return role_json(role);
}

Result<std::string> roles_listing(const v2::Tree& tree) {
  std::set<std::string_view> names = names_in(tree, kRolesPath);
  names.insert(kRootName);
  std::string roles;
  for (const std::string_view name : names) {
    ASSIGN_OR_RETURN(const std::string role, role_listing(tree, name));
    RETURN_IF_ERROR(append_item(roles, role));
  }
  return R"({"roles":[)" + roles + "]}";
}

}  // namespace fairlead::api_v2
