// Formats sizes and counts for messages, and reads unit suffixes.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace fairlead {

// Uses binary units, as the flags and Kubernetes do: "512 B", "1.5 KiB", "2 GiB", "340 MiB".
std::string format_bytes(uint64_t bytes);

// Returns the multiplier for the suffix of a Kubernetes quantity, such as "m", "k" or "Gi", or nullopt if it is unknown.
std::optional<double> quantity_multiplier(std::string_view suffix);

// Returns "1 member" or "3 members". Pass `plural` if it is not the singular with an "s".
template <typename Integer>
std::string format_count(Integer count, std::string_view singular, std::string_view plural = {}) {
  std::string text = std::to_string(count) + " ";
  if (count == 1) return text.append(singular);
  return plural.empty() ? text.append(singular).append("s") : text.append(plural);
}

}  // namespace fairlead
