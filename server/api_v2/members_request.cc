#include "server/api_v2/members_request.h"

#include <algorithm>
#include <array>
#include <nlohmann/json.hpp>
#include <utility>

#include "base/text.h"
#include "base/url.h"
#include "server/api_v2/auth_records.h"

namespace fairlead::api_v2 {
namespace {

using nlohmann::json;

// Maps nlohmann::json's description of where a syntax error occurred to Go's.
constexpr std::array<std::pair<std::string_view, std::string_view>, 5> kPlaces{{
    {"while parsing object key", "looking for beginning of object key string"},
    {"while parsing object separator", "after object key"},
    {"while parsing object", "after object key:value pair"},
    {"while parsing array", "after array element"},
    {"expected end of input", "after top-level value"},
}};

Status syntax_error(std::string_view body, const json::parse_error& error) {
  if (error.byte == 0 || error.byte > body.size()) return invalid_argument("unexpected end of JSON input");
  const std::string_view what = error.what();
  const auto place = std::find_if(kPlaces.begin(), kPlaces.end(),
                                  [&](const auto& words) { return what.find(words.first) != std::string_view::npos; });
  const char character = body[error.byte - 1];
  std::string text = "invalid character '";
  text.append(character == '\'' ? "\\" : "").append(1, character).append("' ");
  return invalid_argument(text.append(place == kPlaces.end() ? "looking for beginning of value" : place->second));
}

Status type_error(const json& value, std::string_view target) {
  const std::string type = value.is_boolean() ? "bool" : value.type_name();
  return invalid_argument("json: cannot unmarshal " + type + " into Go " + std::string(target));
}

Result<std::vector<std::string>> strings_of(const json& object) {
  std::vector<std::string> urls;
  if (object.is_null()) return urls;
  if (!object.is_object())
    return type_error(object, R"(value of type struct { PeerURLs []string "json:\"peerURLs\"" })");
  for (auto field = object.begin(); field != object.end(); ++field) {
    if (lower_case(field.key()) != "peerurls" || field->is_null()) continue;
    if (!field->is_array()) return type_error(*field, "struct field .peerURLs of type []string");
    urls.clear();
    for (const json& url : *field) {
      if (!url.is_string() && !url.is_null()) return type_error(url, "struct field .peerURLs of type string");
      urls.push_back(url.is_null() ? std::string() : url.get<std::string>());
    }
  }
  return urls;
}

Result<std::vector<std::string>> read_strings(std::string_view body) {
  try {
    return strings_of(json::parse(body));
  } catch (const json::parse_error& error) {
    return syntax_error(body, error);
  } catch (const json::out_of_range&) {
    return invalid_argument("json: a number is out of range");
  }
}

}  // namespace

Result<std::vector<std::string>> parse_peer_urls(std::string_view body) {
  ASSIGN_OR_RETURN(std::vector<std::string> urls, read_strings(body));
  if (urls.empty()) return invalid_argument("no valid URLs given");
  for (std::string& text : urls) {
    ASSIGN_OR_RETURN(const Url url, parse_member_url(text));
    text = url.text();
  }
  std::ranges::sort(urls);
  return urls;
}

}  // namespace fairlead::api_v2
