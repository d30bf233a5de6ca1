// Parses the times that users give for a point-in-time restore.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "base/time.h"

namespace fairlead {

constexpr std::string_view kPointInTimeHelp =
    "expected a time with a zone, like 2026-01-02T15:04:05Z or 2026-01-02T16:04:05+01:00, or a duration like '10m ago'";

// Returns Unix milliseconds.
inline std::optional<int64_t> parse_point_in_time(std::string_view text, int64_t now_ms) {
  constexpr std::string_view kAgo = " ago";
  if (const std::optional<Timestamp> time = parse_rfc3339(text)) return time->ms();
  if (!text.ends_with(kAgo)) return std::nullopt;
  const int64_t nanos = parse_duration_with_days(text.substr(0, text.size() - kAgo.size())).value_or(-1);
  return nanos < 0 ? std::nullopt : std::optional(now_ms - nanos / 1'000'000);
}

}  // namespace fairlead
