#include "server/api_v2/key_request.h"

#include <algorithm>
#include <array>
#include <utility>

#include "base/text.h"
#include "server/api_v2/form.h"
#include "server/net/path.h"

namespace fairlead::api_v2 {
namespace {

namespace v2 = state::v2;
using v2::ErrorCode;

// Returns false if the parameter is malformed. An absent parameter leaves `out` unchanged.
bool read(const std::string* text, uint64_t& out) {
  if (text == nullptr) return true;
  const std::optional<uint64_t> value = parse_integer<uint64_t>(*text);
  if (value) out = *value;
  return value.has_value();
}

// Accepts the same values as Go's strconv.ParseBool().
bool read(const std::string* text, bool& out) {
  static constexpr std::array<std::string_view, 6> kTrue = {"true", "1", "t", "T", "TRUE", "True"};
  static constexpr std::array<std::string_view, 6> kFalse = {"false", "0", "f", "F", "FALSE", "False"};
  if (text == nullptr) return true;
  out = std::ranges::find(kTrue, *text) != kTrue.end();
  return out || std::ranges::find(kFalse, *text) != kFalse.end();
}

v2::Error invalid(ErrorCode code, std::string_view name) {
  return {code, "invalid value for \"" + std::string(name) + "\""};
}

std::optional<v2::Method> write_method(std::string_view method) {
  if (method == "PUT") return v2::Method::kPut;
  if (method == "POST") return v2::Method::kPost;
  if (method == "DELETE") return v2::Method::kDelete;
  return std::nullopt;
}

v2::Error parse_read_parameters(Form& form, std::string_view method, KeyRequest& out) {
  if (!read(form.find("prevIndex"), out.prev_index)) return invalid(ErrorCode::kIndexNotANumber, "prevIndex");
  if (!read(form.find("waitIndex"), out.wait_index)) return invalid(ErrorCode::kIndexNotANumber, "waitIndex");
  bool sorted = false;  // ignored: listings are always sorted
  const std::array<std::pair<std::string_view, bool*>, 6> switches = {{{"recursive", &out.recursive},
                                                                       {"sorted", &sorted},
                                                                       {"wait", &out.wait},
                                                                       {"dir", &out.dir},
                                                                       {"quorum", &out.quorum},
                                                                       {"stream", &out.stream}}};
  for (const auto& [name, value] : switches)
    if (!read(form.find(name), *value)) return invalid(ErrorCode::kInvalidField, name);
  if (out.wait && method != "GET") return {ErrorCode::kInvalidField, "\"wait\" can only be used with GET requests"};
  return {};
}

v2::Error parse_write_parameters(Form& form, KeyRequest& out) {
  if (std::string* value = form.find("value")) out.value = std::move(*value);
  if (std::string* prev_value = form.find("prevValue")) {
    if (prev_value->empty()) return {ErrorCode::kPrevValueRequired, "\"prevValue\" cannot be empty"};
    out.prev_value = std::move(*prev_value);
  }
  if (!read(form.find("noValueOnSuccess"), out.no_value_on_success))
    return invalid(ErrorCode::kInvalidField, "noValueOnSuccess");
  if (const std::string* ttl = form.find("ttl"); ttl != nullptr && !ttl->empty() && !read(ttl, out.ttl.emplace()))
    return invalid(ErrorCode::kTtlNotANumber, "ttl");
  if (const std::string* exist = form.find("prevExist"); exist != nullptr && !read(exist, out.prev_exist.emplace()))
    return {ErrorCode::kInvalidField, "invalid value for prevExist"};
  if (!read(form.find("refresh"), out.refresh)) return {ErrorCode::kInvalidField, "invalid value for refresh"};
  if (out.refresh && !out.value.empty()) return {ErrorCode::kRefreshValue, "A value was provided on a refresh"};
  if (out.refresh && !out.ttl) return {ErrorCode::kRefreshTtlRequired, "No TTL value set"};
  return {};
}

}  // namespace

v2::Error KeyRequest::parse(const net::HttpRequest& request) {
  Result<Form> form = Form::parse(request);
  if (!form.is_ok()) return {ErrorCode::kInvalidForm, std::string(form.status().message())};
  method = write_method(request.method);
  // Normalize before adding the namespace prefix, so that an encoded ".." cannot escape it.
  path = net::clean_path(std::string_view(request.path).substr(kKeysPrefix.size())).insert(0, v2::kKeysRoot);
  if (v2::Error error = parse_read_parameters(*form, request.method, *this)) return error;
  return parse_write_parameters(*form, *this);
}

v2::Command KeyRequest::command() const {
  constexpr uint64_t kNanosPerSecond = 1'000'000'000;
  v2::Command command;
  command.method = *method;
  command.path = path;
  command.value = value;
  command.prev_value = prev_value;
  command.prev_index = prev_index;
  command.prev_exist = prev_exist;
  if (ttl) command.ttl_ns = static_cast<int64_t>(*ttl * kNanosPerSecond);
  command.dir = dir;
  command.recursive = recursive;
  command.refresh = refresh;
  return command;
}

}  // namespace fairlead::api_v2
