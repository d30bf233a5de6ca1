#include "base/units.h"

#include <array>

namespace fairlead {

std::string format_bytes(uint64_t bytes) {
  static constexpr std::array kNames = {" B", " KiB", " MiB", " GiB", " TiB", " PiB", " EiB"};
  size_t power = 0;
  uint64_t unit = 1;
  // Returns bytes * scale / unit, rounded to the nearest integer.
  const auto scaled = [&](uint64_t scale) { return bytes / unit * scale + (bytes % unit * scale + unit / 2) / unit; };
  for (; scaled(1) >= 1024; unit *= 1024) ++power;
  const uint64_t tenths = scaled(10);
  if (tenths >= 100 || tenths % 10 == 0) return std::to_string(scaled(1)) + kNames[power];
  return std::to_string(tenths / 10) + "." + std::to_string(tenths % 10) + kNames[power];
}

std::optional<double> quantity_multiplier(std::string_view suffix) {
  static constexpr std::array kDecimal = {1e-9, 1e-6, 1e-3, 1e3, 1e6, 1e9, 1e12, 1e15, 1e18};
  if (suffix.empty()) return 1;
  const bool binary = suffix.substr(1) == "i";
  const size_t index = std::string_view(binary ? "KMGTPE" : "numkMGTPE").find(suffix[0]);
  if (index == std::string_view::npos || (!binary && suffix.size() > 1)) return std::nullopt;
  return binary ? static_cast<double>(uint64_t{1024} << (10 * index)) : kDecimal[index];
}

}  // namespace fairlead
