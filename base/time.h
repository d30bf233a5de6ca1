// Parses and formats durations and timestamps. No function reads a clock or a time zone; timestamps are printed in UTC.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace fairlead {

// Parses the syntax of Go's time.ParseDuration ("1h30m", "-500ms", "0") and returns nanoseconds.
std::optional<int64_t> parse_duration(std::string_view text);
// The same with the additional unit "d", which is always 24 hours. Fairlead's own flags and fields use it. Flags that
// come from etcd do not, so that a configuration stays valid for etcd.
std::optional<int64_t> parse_duration_with_days(std::string_view text);
// Formats like Go's Duration.String: "1h30m0s", "1.5ms".
std::string format_duration(int64_t nanos);
// The same without trailing zero units: "1h30m", "24h".
std::string format_short_duration(int64_t nanos);

// A point in time since the Unix epoch. One int64_t of nanoseconds would overflow in the year 2262.
struct Timestamp {
  int64_t seconds = 0;
  int64_t nanos = 0;  // 0 to 999,999,999

  static Timestamp from_ms(int64_t ms);
  static Timestamp from_ns(int64_t ns);
  int64_t ms() const { return seconds * 1000 + nanos / 1'000'000; }
};

// Accepts any number of fractional digits and any offset. Rejects dates that do not exist, and a missing offset.
std::optional<Timestamp> parse_rfc3339(std::string_view text);

// Makes format_rfc3339() print only the significant fractional digits, like Go's RFC3339Nano.
constexpr int kSignificantDigits = -1;
// Returns "2026-01-02T15:04:05Z", with `digits` fractional digits (at most 9).
std::string format_rfc3339(Timestamp time, int digits = 0);

}  // namespace fairlead
