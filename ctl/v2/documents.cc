#include "ctl/v2/documents.h"

#include <nlohmann/json.hpp>

#include "base/text.h"

namespace fairlead::ctl::v2 {
namespace {

using Json = nlohmann::json;

const Json& field(const Json& object, const std::string& name) {
  static const Json kNothing;
  const auto found = object.find(name);
  return found == object.end() ? kNothing : *found;
}

std::string text_of(const Json& value) { return value.is_string() ? value.get<std::string>() : ""; }
std::string number_of(const Json& value) {
  return std::to_string(value.is_number_unsigned() ? value.get<uint64_t>() : 0);
}

// Servers list names, or objects that have their name in the field `kind`.
std::vector<std::string> names_of(const Json& list, const std::string& kind = "") {
  std::vector<std::string> names;
  if (!list.is_array()) return names;
  for (const Json& item : list) names.push_back(text_of(item.is_object() ? field(item, kind) : item));
  return names;
}

Member member_of(const Json& json) {
  return {text_of(field(json, "id")), text_of(field(json, "name")), names_of(field(json, "peerURLs")),
          names_of(field(json, "clientURLs"))};
}

template <typename Read>
auto read_object(std::string_view text, const Read& read) -> std::optional<decltype(read(Json()))> {
  const Json json = Json::parse(text, nullptr, false);
  if (!json.is_object()) return std::nullopt;
  return read(json);
}

}  // namespace

std::optional<Member> parse_member(std::string_view text) { return read_object(text, member_of); }

std::optional<std::vector<Member>> parse_members(std::string_view text) {
  return read_object(text, [](const Json& json) {
    std::vector<Member> members;
    for (const Json& member : field(json, "members")) members.push_back(member_of(member));
    return members;
  });
}

std::optional<User> parse_user(std::string_view text) {
  return read_object(text, [](const Json& json) {
    return User{text_of(field(json, "user")), names_of(field(json, "roles"), "role")};
  });
}

std::optional<Role> parse_role(std::string_view text) {
  return read_object(text, [](const Json& json) {
    const Json& paths = field(field(json, "permissions"), "kv");
    return Role{text_of(field(json, "role")), names_of(field(paths, "read")), names_of(field(paths, "write"))};
  });
}

std::optional<std::vector<std::string>> parse_names(std::string_view text, const std::string& kind) {
  return read_object(text, [&](const Json& json) { return names_of(field(json, kind + "s"), kind); });
}

std::optional<bool> parse_health(std::string_view text) {
  return read_object(text, [](const Json& json) {
    const Json& health = field(json, "health");
    return health.is_boolean() ? health.get<bool>() : text_of(health) == "true";
  });
}

std::optional<std::string> parse_message(std::string_view text) {
  return read_object(text, [](const Json& json) { return text_of(field(json, "message")); });
}

std::optional<std::string> parse_key_error(std::string_view text) {
  return read_object(text, [](const Json& json) {
    return number_of(field(json, "errorCode")) + ": " + text_of(field(json, "message")) + " (" +
           text_of(field(json, "cause")) + ") [" + number_of(field(json, "index")) + "]";
  });
}

std::string json_list(const std::vector<std::string>& items) {
  std::string out;
  for (const std::string& item : items) out += (out.empty() ? "" : ",") + json_string(item);
  return "[" + out + "]";
}

}  // namespace fairlead::ctl::v2
