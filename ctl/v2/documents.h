// Parses the v2 API's JSON responses for members, users, roles, health and errors.
//
// The parsers return nullopt if the text is not a JSON object. A missing or mistyped field is treated as empty.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace fairlead::ctl::v2 {

struct Member {
  std::string id, name;
  std::vector<std::string> peer_urls, client_urls;
};
std::optional<Member> parse_member(std::string_view text);
std::optional<std::vector<Member>> parse_members(std::string_view text);

struct User {
  std::string name;
  std::vector<std::string> roles;
};
std::optional<User> parse_user(std::string_view text);

struct Role {
  std::string name;
  std::vector<std::string> read, write;  // the key patterns that the role may read and write
  bool operator==(const Role&) const = default;
};
std::optional<Role> parse_role(std::string_view text);

// Parses a list of users or roles and returns their names. `kind` is "user" or "role".
std::optional<std::vector<std::string>> parse_names(std::string_view text, const std::string& kind);

std::optional<bool> parse_health(std::string_view text);
std::optional<std::string> parse_message(std::string_view text);    // for errors of the members and auth APIs
std::optional<std::string> parse_key_error(std::string_view text);  // "100: Key not found (/a) [7]"

std::string json_list(const std::vector<std::string>& items);

}  // namespace fairlead::ctl::v2
