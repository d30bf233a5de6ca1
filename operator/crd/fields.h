// Converts between C++ types and the JSON of custom resources. Each type has one function, map_fields(Fields&, T&),
// that lists its fields. The same list is used for reading, for writing, and by the test that compares it with the
// CRDs.
#pragma once

#include <concepts>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include <nlohmann/json.hpp>

#include "base/status.h"

namespace fairlead::crd {

using nlohmann::json;

// Convert between a JSON object and canonical text, which can be compared for equality. An empty object becomes "".
std::string text_of(const json& object);
json json_of(const std::string& text);

// Whether a field with an empty or zero value is written.
enum class Emit : uint8_t { kIfSet, kAlways };

// Reads or writes the fields of one JSON object. A key may be a path such as "storage.size". Reading leaves the value
// unchanged if the field is absent, records only the first error, and never throws.
class Fields {
 public:
  // Creates a reader. If `trace` is not null, it receives the default and the enum values of each field, by path.
  Fields(const json& in, Status* error, json* trace = nullptr) : in_(&in), error_(error), trace_(trace) {}
  // Creates a writer.
  explicit Fields(json* out) : out_(out) {}

  bool reading() const { return in_ != nullptr; }
  const json& input(std::string_view key) const;  // Returns null if the field is absent, or when writing.
  void reject(std::string_view key, const std::string& message) const;  // Records that a field is invalid.

  // Maps a scalar, a raw JSON object, a type that has map_fields(), or a vector, map or optional of these.
  template <typename T>
  void field(std::string_view key, T& value, Emit emit = Emit::kIfSet) {
    if (reading()) {
      const json& in = input(key);
      if (!in.is_null() || trace_ != nullptr) reader(in, path_of(key)).convert(value);
    } else if (emit == Emit::kAlways || !is_empty(value)) {
      Fields(&output(key)).convert(value);
    }
  }
  // Maps an enum or a bool to the JSON string names[value].
  template <typename Enum>
  void choice(std::string_view key, Enum& value, std::span<const char* const> names, Emit emit = Emit::kAlways) {
    if (reading() || emit == Emit::kAlways || value != Enum())
      value = static_cast<Enum>(map_index(key, static_cast<size_t>(value), names));
  }
  // Maps a JSON object of any structure to a string that holds its canonical text (text_of).
  void opaque(std::string_view key, std::string& text, Emit emit = Emit::kIfSet);
  void quantity(std::string_view key, int64_t& bytes, Emit emit = Emit::kIfSet);  // The JSON value is like "10Gi".
  void hex_id(std::string_view key, uint64_t& id);
  void time(std::string_view key, int64_t& unix_ms);
  void duration(std::string_view key, int64_t& ms);  // The JSON value is a string such as "24h".
  void seconds(std::string_view key, int64_t& ms);   // The JSON value is a number of seconds.

  // Maps the JSON value itself instead of one of its fields.
  template <typename T>
  void convert(T& value) {
    if constexpr (std::integral<T> || std::same_as<T, std::string> || std::same_as<T, json>) {
      if (trace_ != nullptr) (*trace_)[path_]["default"] = value;
      if (expect(json(value)) && reading()) value = in_->get<T>();
    } else if (expect(json::object())) {
      map_fields(*this, value);
    }
  }

 private:
  template <typename T>
  void convert(std::optional<T>& value) {
    convert(value ? *value : value.emplace());
  }
  template <typename T>
  void convert(std::vector<T>& values) {
    if (!expect(json::array())) return;
    if (reading()) values.resize(in_->size());
    for (size_t i = 0; i < values.size(); ++i)
      (reading() ? reader((*in_)[i], path_ + "[" + std::to_string(i) + "]") : Fields(&(*out_)[i])).convert(values[i]);
  }
  void convert(std::map<std::string, std::string>& values);

  template <typename T>
  static bool is_empty(const T& value) {
    if constexpr (requires { value.empty(); }) {
      return value.empty();
    } else if constexpr (std::equality_comparable<T>) {
      return value == T();
    }
    return false;
  }

  // A writer stores `value`. A reader returns whether the input is present and has the same type.
  bool expect(json value);
  size_t map_index(std::string_view key, size_t index, std::span<const char* const> names);  // implements choice()
  Fields reader(const json& in, std::string path) const;  // Creates a reader for a nested value.
  json& output(std::string_view key);                     // Returns the field to write, creating it if needed.
  std::string path_of(std::string_view key) const;

  const json* in_ = nullptr;
  json* out_ = nullptr;
  std::string path_;  // path of the input within the resource, for errors and trace_
  Status* error_ = nullptr;
  json* trace_ = nullptr;
};

// Reads all valid fields, and returns an error that names the first invalid one.
template <typename T>
Status read_fields(const json& object, T& value) {
  Status error;
  Fields(object, &error).convert(value);
  return error;
}

template <typename T>
json to_json(T value) {
  json object;
  Fields(&object).convert(value);
  return object;
}

}  // namespace fairlead::crd
