#include "server/api_v2/auth_records.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <sstream>

#include "base/text.h"

namespace fairlead::api_v2 {
namespace {

using nlohmann::json;

// Each returns false for a value of the wrong type. A null leaves `out` as it is.
bool take(const json& value, std::string& out);
bool take(const json& value, StringList& out);
bool take(const json& value, Permissions& out);
bool take(const json& value, std::optional<Permissions>& out);

template <typename T>
bool take_field(const json& object, std::string_view name, T& out) {
  if (!object.is_object()) return object.is_null();
  for (auto field = object.begin(); field != object.end(); ++field)
    if (lower_case(field.key()) == name && !take(field.value(), out)) return false;
  return true;
}

bool take(const json& value, std::string& out) {
  if (value.is_string()) out = value.get_ref<const std::string&>();
  return value.is_string() || value.is_null();
}

bool take(const json& value, StringList& out) {
  if (!value.is_array()) return value.is_null();
  std::vector<std::string>& list = out.emplace();
  return std::all_of(value.begin(), value.end(), [&](const json& item) { return take(item, list.emplace_back()); });
}

bool take(const json& value, Permissions& out) {
  if (!value.is_object()) return value.is_null();
  for (auto field = value.begin(); field != value.end(); ++field) {
    if (lower_case(field.key()) != "kv") continue;
    if (!take_field(field.value(), "read", out.read) || !take_field(field.value(), "write", out.write)) return false;
  }
  return true;
}

bool take(const json& value, std::optional<Permissions>& out) { return value.is_null() || take(value, out.emplace()); }

// Returns a discarded value if the text is not valid JSON.
json parse(std::string_view text, JsonSource source) {
  if (source == JsonSource::kTree) return json::parse(text, nullptr, false);
  std::istringstream in{std::string(text)};
  json value;
  try {
    in >> value;
  } catch (const json::exception&) {
    return json::value_t::discarded;
  }
  return value;
}

std::string quote(std::string_view text) { return json_string(text, JsonEscapes::kHtml); }
std::string nullable_json(const StringList& list) { return list ? list_json(*list) : "null"; }

std::string permissions_json(const Permissions& permissions) {
  return R"({"kv":{"read":)" + nullable_json(permissions.read) + R"(,"write":)" + nullable_json(permissions.write) +
         "}}";
}

}  // namespace

const std::vector<std::string>& items(const StringList& list) {
  static const std::vector<std::string> none;
  return list ? *list : none;
}

std::optional<User> parse_user(std::string_view text, JsonSource source) {
  const json object = parse(text, source);
  User user;
  const bool good = take_field(object, "user", user.name) && take_field(object, "password", user.password) &&
                    take_field(object, "roles", user.roles) && take_field(object, "grant", user.grant) &&
                    take_field(object, "revoke", user.revoke);
  return good ? std::optional(std::move(user)) : std::nullopt;
}

std::optional<Role> parse_role(std::string_view text, JsonSource source) {
  const json object = parse(text, source);
  Role role;
  const bool good = take_field(object, "role", role.name) && take_field(object, "permissions", role.permissions) &&
                    take_field(object, "grant", role.grant) && take_field(object, "revoke", role.revoke);
  return good ? std::optional(std::move(role)) : std::nullopt;
}

std::string user_json(const User& user) {
  std::string out = R"({"user":)" + quote(user.name);
  if (!user.password.empty()) out += R"(,"password":)" + quote(user.password);
  return out + R"(,"roles":)" + nullable_json(user.roles) + "}";
}

std::string role_json(const Role& role) {
  std::string out = R"({"role":)" + quote(role.name) + R"(,"permissions":)" + permissions_json(role.permissions);
  if (role.grant) out += R"(,"grant":)" + permissions_json(*role.grant);
  if (role.revoke) out += R"(,"revoke":)" + permissions_json(*role.revoke);
  return out + "}";
}

std::string list_json(const std::vector<std::string>& list) {
  std::string out = "[";
  for (const std::string& item : list) out.append(out.size() > 1 ? "," : "").append(quote(item));
  return out + "]";
}

}  // namespace fairlead::api_v2
