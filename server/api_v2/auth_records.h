// Users and roles of the v2 API. As in etcd, requests, responses and the v2 tree use the same JSON format.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace fairlead::api_v2 {

// nullopt represents JSON null, which etcd and its clients distinguish from an empty list.
using StringList = std::optional<std::vector<std::string>>;
const std::vector<std::string>& items(const StringList& list);  // Treats null as an empty list.

struct User {
  std::string name;
  std::string password;  // plain text in a request, a bcrypt hash in the tree
  StringList roles;
  StringList grant;  // requests only
  StringList revoke;
};

// The key patterns that may be read and written.
struct Permissions {
  StringList read;
  StringList write;

  bool empty() const { return items(read).empty() && items(write).empty(); }
  bool operator==(const Permissions&) const = default;
};

struct Role {
  std::string name;
  Permissions permissions;
  std::optional<Permissions> grant;  // requests only
  std::optional<Permissions> revoke;

  bool operator==(const Role&) const = default;
};

// In a request, etcd parses the first JSON value and ignores the rest.
enum class JsonSource { kRequest, kTree };

// As in Go, field names are case-insensitive and unknown fields are ignored.
std::optional<User> parse_user(std::string_view text, JsonSource source);
std::optional<Role> parse_role(std::string_view text, JsonSource source);

std::string user_json(const User& user);  // without grant and revoke
std::string role_json(const Role& role);
std::string list_json(const std::vector<std::string>& list);

}  // namespace fairlead::api_v2
