// Users and roles of the v2 API, and their JSON: the same in requests, in responses and in the tree, as in etcd.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace fairlead::api_v2 {

// None is JSON's null. etcd keeps it apart from an empty list, and clients see the difference.
using StringList = std::optional<std::vector<std::string>>;
const std::vector<std::string>& items(const StringList& list);

struct User {
  std::string name;
  std::string password;  // in a request the password, in the tree its bcrypt hash
  StringList roles;
  StringList grant;  // of a request
  StringList revoke;
};

// Patterns of keys.
struct Permissions {
  StringList read;
  StringList write;

  bool empty() const { return items(read).empty() && items(write).empty(); }
  bool operator==(const Permissions&) const = default;
};

struct Role {
  std::string name;
  Permissions permissions;
  std::optional<Permissions> grant;  // of a request
  std::optional<Permissions> revoke;

  bool operator==(const Role&) const = default;
};

// Of a request etcd reads the first JSON value and ignores the rest.
enum class JsonSource { kRequest, kTree };

// As Go reads JSON: the case of a field's name does not count, and unknown fields are ignored.
std::optional<User> parse_user(std::string_view text, JsonSource source);
std::optional<Role> parse_role(std::string_view text, JsonSource source);

std::string user_json(const User& user);  // without grant and revoke
std::string role_json(const Role& role);
std::string list_json(const std::vector<std::string>& list);

bool equal_ignoring_case(std::string_view text, std::string_view lower_case);

}  // namespace fairlead::api_v2
