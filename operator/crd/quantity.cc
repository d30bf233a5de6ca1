#include <cctype>
#include <cmath>
#include <limits>

#include "base/text.h"
#include "base/units.h"
#include "operator/crd/types.h"

namespace fairlead::crd {
namespace {

Status bad_quantity(std::string_view text) {
  return invalid_argument("\"" + std::string(text) +
                          "\" is not a quantity: expected a number with a suffix such as Gi");
}

}  // namespace

Result<int64_t> parse_quantity(std::string_view text) {
  size_t end = 0;
  double number = 0, scale = 1;
  bool digits = false, point = false;
  for (; end < text.size(); ++end) {
    const char c = text[end];
    if (c == '.' && !point) {
      point = true;
      continue;
    }
    if (!std::isdigit(static_cast<unsigned char>(c))) break;
    digits = true;
    number = number * 10 + (c - '0');
    if (point) scale *= 10;
  }
  const std::optional<double> multiplier = quantity_multiplier(text.substr(end));
  if (!digits || !multiplier) return bad_quantity(text);
  const double bytes = std::ceil(number / scale * *multiplier);
  if (std::isnan(bytes)) return bad_quantity(text);  // both number and scale overflowed
  if (bytes >= static_cast<double>(std::numeric_limits<int64_t>::max())) return bad_quantity(text);
  return static_cast<int64_t>(bytes);
}

std::string format_quantity(int64_t bytes) {
  static constexpr const char* kUnits[] = {"", "Ki", "Mi", "Gi", "Ti", "Pi", "Ei"};
  int unit = 0;
  while (bytes != 0 && bytes % 1024 == 0 && unit < 6) {
    bytes /= 1024;
    ++unit;
  }
  return std::to_string(bytes) + kUnits[unit];
}

Result<uint64_t> parse_hex(std::string_view text) {
  if (text.empty() || text.size() > 16) return invalid_argument("an ID must have 1 to 16 hex digits");
  const auto id = parse_integer<uint64_t>(text, 16);
  if (!id || lower_case(text) != text) return invalid_argument("\"" + std::string(text) + "\" is not a hex ID");
  return *id;
}

}  // namespace fairlead::crd
