#include "operator/crd/fields.h"

#include <algorithm>
#include <utility>

#include "base/join.h"
#include "base/time.h"
#include "operator/crd/types.h"

namespace fairlead::crd {

// nlohmann's objects are sorted by key, so equal objects give equal text.
std::string text_of(const json& object) { return object.empty() ? "" : object.dump(); }
json json_of(const std::string& text) { return text.empty() ? json::object() : json::parse(text, nullptr, false); }

std::string Fields::path_of(std::string_view key) const {
  return path_ + (path_.empty() || key.empty() ? "" : ".") + std::string(key);
}

Fields Fields::reader(const json& in, std::string path) const {
  Fields child(in, error_, trace_);
  child.path_ = std::move(path);
  return child;
}

const json& Fields::input(std::string_view key) const {
  static const json kNull;
  if (!reading()) return kNull;
  const std::string_view first = key.substr(0, key.find('.'));
  const auto it = in_->find(first);
  if (it == in_->end()) return kNull;
  if (first == key) return *it;
  Fields child = reader(*it, path_of(first));
  return child.expect(json::object()) ? child.input(key.substr(first.size() + 1)) : kNull;
}

json& Fields::output(std::string_view key) {
  const std::string first(key.substr(0, key.find('.')));
  json& child = (*out_)[first];
  return first == key ? child : Fields(&child).output(key.substr(first.size() + 1));
}

void Fields::reject(std::string_view key, const std::string& message) const {
  if (reading() && error_->is_ok()) *error_ = invalid_argument(path_of(key) + ": " + message);
}

bool Fields::expect(json value) {
  if (!reading()) {
    *out_ = std::move(value);
    return true;
  }
  const auto type = [](const json& v) -> std::string { return v.is_number_integer() ? "integer" : v.type_name(); };
  if (trace_ != nullptr) (*trace_)[path_]["type"] = type(value);
  if (type(*in_) == type(value)) return true;
  if (!in_->is_null()) reject("", "expected " + type(value) + ", got " + type(*in_));
  return false;
}

void Fields::convert(std::map<std::string, std::string>& values) {
  if (!expect(values) || !reading()) return;
  for (const auto& item : in_->items()) reader(item.value(), path_of(item.key())).convert(values[item.key()]);
}

size_t Fields::map_index(std::string_view key, size_t index, std::span<const char* const> names) {
  std::string name = names[index];
  field(key, name);
  const auto all = [&] { return std::vector<std::string>(names.begin(), names.end()); };
  if (trace_ != nullptr) (*trace_)[path_of(key)]["enum"] = all();
  if (const auto it = std::find(names.begin(), names.end(), name); it != names.end()) return it - names.begin();
  reject(key,
         "unsupported value \"" + name + "\" (supported: " + join(all(), ", ") + "); it may need a newer operator");
  return index;
}

void Fields::opaque(std::string_view key, std::string& text, Emit emit) {
  json object = json_of(text);
  field(key, object, emit);
  if (reading()) text = text_of(object);
}

void Fields::quantity(std::string_view key, int64_t& bytes, Emit emit) {
  std::string text = bytes == 0 && emit == Emit::kIfSet ? "" : format_quantity(bytes);
  if (const json& number = input(key); number.is_number_integer()) {
    text = number.dump();
  } else {
    field(key, text);
  }
  if (!reading() || text.empty()) return;
  const Result<int64_t> parsed = parse_quantity(text);
  if (!parsed.is_ok()) return reject(key, std::string(parsed.status().message()));
  bytes = *parsed;
}

void Fields::hex_id(std::string_view key, uint64_t& id) {
  std::string text = id == 0 ? "" : to_hex(id);
  field(key, text);
  if (!reading() || text.empty()) return;
  const Result<uint64_t> parsed = parse_hex(text);
  if (!parsed.is_ok()) return reject(key, "\"" + text + "\" is not a hex ID");
  id = *parsed;
}

void Fields::time(std::string_view key, int64_t& unix_ms) {
  std::string text = unix_ms == 0 ? "" : format_rfc3339(Timestamp::from_ms(unix_ms));
  field(key, text);
  if (reading()) unix_ms = parse_rfc3339(text).value_or(Timestamp()).ms();
}

void Fields::duration(std::string_view key, int64_t& ms) {
  constexpr int64_t kNanosPerMs = 1'000'000;
  std::string text = ms == 0 ? "" : format_short_duration(ms * kNanosPerMs);
  field(key, text);
  if (!reading() || text.empty()) return;
  ms = parse_duration_with_days(text).value_or(0) / kNanosPerMs;
  if (ms <= 0) reject(key, "expected a duration such as 90s, 24h or 7d, got \"" + text + "\"");
}

void Fields::seconds(std::string_view key, int64_t& ms) {
  int64_t count = ms / 1000;
  field(key, count);
  ms = count * 1000;
}

}  // namespace fairlead::crd
