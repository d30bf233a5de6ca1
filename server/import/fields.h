// Accessors for etcd's protobuf messages and JSON objects. A missing or wrongly typed field reads as zero or empty.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include <nlohmann/json.hpp>

#include "base/proto_message.h"

namespace fairlead::import {

using Message = ProtoMessage;

inline nlohmann::json parse_json(std::string_view text) {
  return nlohmann::json::parse(text, nullptr, /*allow_exceptions=*/false);
}

inline const nlohmann::json& json_field(const nlohmann::json& object, const char* key) {
  static const nlohmann::json kNull;
  const auto it = object.find(key);
  return it == object.end() ? kNull : *it;
}

// Returns a view into `object`.
inline std::string_view json_view(const nlohmann::json& object, const char* key) {
  const nlohmann::json& field = json_field(object, key);
  return field.is_string() ? std::string_view(field.get_ref<const std::string&>()) : std::string_view();
}

inline std::string json_text(const nlohmann::json& object, const char* key) {
  return std::string(json_view(object, key));
}

inline uint64_t json_number(const nlohmann::json& object, const char* key) {
  const nlohmann::json& field = json_field(object, key);
  return field.is_number_integer() ? field.get<uint64_t>() : 0;
}

inline bool json_flag(const nlohmann::json& object, const char* key) { return json_field(object, key) == true; }

inline std::vector<std::string> strings_of(const nlohmann::json& object, const char* key) {
  std::vector<std::string> out;
  if (const nlohmann::json& field = json_field(object, key); field.is_array())
    for (const nlohmann::json& one : field)
      if (one.is_string()) out.push_back(one.get<std::string>());
  return out;
}

}  // namespace fairlead::import
