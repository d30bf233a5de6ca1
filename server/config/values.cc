#include "server/config/values.h"

#include <algorithm>
#include <cctype>
#include <charconv>
#include <cmath>
#include <optional>
#include <string>

#include "base/text.h"
#include "base/time.h"

namespace fairlead::server {
namespace {

constexpr int64_t kNanosPerMs = 1'000'000;

// Strips Go's base prefix and underscores; false where an underscore is not between digits.
bool strip_base(std::string_view text, int& base, std::string& digits) {
  base = 10;
  bool prefixed = false;
  if (text.size() > 1 && text[0] == '0') {
    char mark = static_cast<char>(std::tolower(static_cast<unsigned char>(text[1])));
    base = mark == 'x' ? 16 : mark == 'b' ? 2 : 8;
    prefixed = true;
    text.remove_prefix(mark == 'x' || mark == 'b' || mark == 'o' ? 2 : 1);
  }
  bool underscore_allowed = prefixed;
  for (size_t i = 0; i < text.size(); ++i) {
    if (text[i] == '_') {
      if (!underscore_allowed || i + 1 == text.size()) return false;
      underscore_allowed = false;
      continue;
    }
    underscore_allowed = true;
    digits.push_back(text[i]);
  }
  return !digits.empty();
}

}  // namespace

bool parse_integer(std::string_view text, int64_t& out) {
  bool negative = !text.empty() && text[0] == '-';
  if (negative || (!text.empty() && text[0] == '+')) text.remove_prefix(1);
  if (text == "0") return out = 0, true;
  int base = 10;
  std::string digits;
  if (!strip_base(text, base, digits)) return false;
  const std::optional<uint64_t> value = fairlead::parse_integer<uint64_t>(digits, base);
  if (!value || *value > static_cast<uint64_t>(INT64_MAX)) return false;
  out = negative ? -static_cast<int64_t>(*value) : static_cast<int64_t>(*value);
  return true;
}

bool parse_bool(std::string_view text, bool& out) {
  for (std::string_view yes : {"1", "t", "T", "true", "TRUE", "True"})
    if (text == yes) return out = true, true;
  for (std::string_view no : {"0", "f", "F", "false", "FALSE", "False"})
    if (text == no) return out = false, true;
  return false;
}

bool parse_duration_ms(std::string_view text, int64_t& out, bool with_days) {
  std::optional<int64_t> nanos = with_days ? parse_duration_with_days(text) : parse_duration(text);
  out = nanos.value_or(0) / kNanosPerMs;
  return nanos.has_value();
}

std::string duration_text(int64_t ms) {
  constexpr int64_t kMsMax = INT64_MAX / kNanosPerMs;
  return format_duration(std::clamp(ms, -kMsMax, kMsMax) * kNanosPerMs);
}

bool parse_bytes(std::string_view text, int64_t& out) {
  size_t digits = 0;
  while (digits < text.size() && std::isdigit(static_cast<unsigned char>(text[digits]))) ++digits;
  int64_t number = 0;
  if (!parse_integer(text.substr(0, digits), number)) return false;
  std::string_view unit = text.substr(digits);
  int shift = unit.empty() || unit == "B"    ? 0
              : unit == "KiB" || unit == "K" ? 10
              : unit == "MiB" || unit == "M" ? 20
              : unit == "GiB" || unit == "G" ? 30
                                             : -1;
  if (shift < 0 || number > (INT64_MAX >> shift)) return false;
  out = number << shift;
  return true;
}

bool parse_yaml_bool(std::string_view text, bool& out) {
  std::string word = lower_case(text), capital = word;
  if (!capital.empty()) capital[0] = static_cast<char>(std::toupper(static_cast<unsigned char>(capital[0])));
  bool all_capitals = std::all_of(text.begin(), text.end(), [](unsigned char c) { return std::isupper(c); });
  if (text != word && text != capital && !all_capitals) return false;  // "yEs" is a text
  for (std::string_view yes : {"true", "yes", "on", "y"})
    if (word == yes) return out = true, true;
  for (std::string_view no : {"false", "no", "off", "n"})
    if (word == no) return out = false, true;
  return false;
}

bool parse_yaml_integer(std::string_view text, int64_t& out) {
  constexpr double kMax = 9'007'199'254'740'992;  // above it a fraction is lost, and so may whole numbers be
  if (parse_integer(text, out)) return true;
  if (text.find_first_not_of("0123456789.eE+-") != std::string_view::npos) return false;
  double value = 0;
  if (text.starts_with('+')) text.remove_prefix(1);
  auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
  if (error != std::errc() || end != text.data() + text.size() || std::abs(value) > kMax) return false;
  out = static_cast<int64_t>(value);
  return static_cast<double>(out) == value;
}

}  // namespace fairlead::server
