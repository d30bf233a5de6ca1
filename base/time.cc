#include "base/time.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdio>
#include <limits>

namespace fairlead {
namespace {

struct DurationUnit {
  std::string_view name;
  uint64_t nanos;
};
constexpr DurationUnit kDurationUnits[] = {
    {"ns", 1},         {"us", 1000},         {"\u00b5s", 1000},  // the micro sign
    {"\u03bcs", 1000},                                           // the Greek letter mu
    {"ms", 1'000'000}, {"s", 1'000'000'000}, {"m", 60'000'000'000}, {"h", 3'600'000'000'000}, {"d", 86'400'000'000'000},
};

bool is_digit(char c) { return c >= '0' && c <= '9'; }

// Removes a term such as "1.5h" from the start of `text` and adds it to `nanos`. Fails on bad syntax or overflow.
bool take_duration(std::string_view& text, uint64_t& nanos) {
  constexpr double kFractionMax = 1e15;  // further digits are below a nanosecond
  uint64_t whole = 0;
  double fraction = 0, scale = 1;
  size_t at = 0, digits = 0;
  for (; at < text.size() && is_digit(text[at]); ++at, ++digits) {
    if (__builtin_mul_overflow(whole, uint64_t{10}, &whole)) return false;
    if (__builtin_add_overflow(whole, static_cast<uint64_t>(text[at] - '0'), &whole)) return false;
  }
  if (at < text.size() && text[at] == '.') {
    for (++at; at < text.size() && is_digit(text[at]); ++at, ++digits) {
      if (scale >= kFractionMax) continue;
      fraction = fraction * 10 + (text[at] - '0');
      scale *= 10;
    }
  }
  if (digits == 0) return false;
  size_t end = at;
  while (end < text.size() && text[end] != '.' && !is_digit(text[end])) ++end;
  for (const DurationUnit& unit : kDurationUnits) {
    if (text.substr(at, end - at) != unit.name) continue;
    text.remove_prefix(end);
    if (__builtin_mul_overflow(whole, unit.nanos, &whole)) return false;
    whole += static_cast<uint64_t>(fraction * (static_cast<double>(unit.nanos) / scale));
    return !__builtin_add_overflow(nanos, whole, &nanos) && nanos <= INT64_MAX;
  }
  return false;
}

// Removes `width` digits and then `suffix` from the start of `text`.
bool take_field(std::string_view& text, size_t width, std::string_view suffix, unsigned& out) {
  if (text.size() < width || text.find_first_not_of("0123456789") < width) return false;
  if (!text.substr(width).starts_with(suffix)) return false;
  for (char digit : text.substr(0, width)) out = out * 10 + static_cast<unsigned>(digit - '0');
  text.remove_prefix(width + suffix.size());
  return true;
}

// Parses "Z" or "+01:30" and returns the seconds east of UTC.
std::optional<int64_t> parse_utc_offset(std::string_view text) {
  if (text == "Z") return 0;
  if (!text.starts_with('+') && !text.starts_with('-')) return std::nullopt;
  const int64_t sign = text[0] == '-' ? -1 : 1;
  text.remove_prefix(1);
  unsigned hours = 0, minutes = 0;
  if (!take_field(text, 2, ":", hours) || !take_field(text, 2, "", minutes)) return std::nullopt;
  if (!text.empty() || hours > 23 || minutes > 59) return std::nullopt;
  return sign * (hours * 60 + minutes) * 60;
}

Timestamp from_ticks(int64_t ticks, int64_t per_second) {
  const int64_t borrow = ticks % per_second < 0 ? 1 : 0;
  return {ticks / per_second - borrow, (ticks % per_second + borrow * per_second) * (1'000'000'000 / per_second)};
}

}  // namespace

std::optional<int64_t> parse_duration(std::string_view text) {
  return text.find('d') == std::string_view::npos ? parse_duration_with_days(text) : std::nullopt;
}

std::optional<int64_t> parse_duration_with_days(std::string_view text) {
  bool negative = text.starts_with('-');
  if (negative || text.starts_with('+')) text.remove_prefix(1);
  if (text == "0") return 0;
  if (text.empty()) return std::nullopt;
  uint64_t nanos = 0;
  while (!text.empty())
    if (!take_duration(text, nanos)) return std::nullopt;
  return negative ? -static_cast<int64_t>(nanos) : static_cast<int64_t>(nanos);
}

std::string format_duration(int64_t nanos) {
  if (nanos == 0) return "0s";
  std::string sign = nanos < 0 ? "-" : "";
  auto left = nanos < 0 ? 0 - static_cast<uint64_t>(nanos) : static_cast<uint64_t>(nanos);
  auto fraction = [](uint64_t value, uint64_t unit) {
    std::string text = std::to_string(value / unit);
    uint64_t rest = value % unit;
    if (rest == 0) return text;
    std::string digits = std::to_string(unit + rest).substr(1);
    while (digits.ends_with('0')) digits.pop_back();
    return text + "." + digits;
  };
  if (left < 1000) return sign + std::to_string(left) + "ns";
  if (left < 1'000'000) return sign + fraction(left, 1000) + "\xc2\xb5s";
  if (left < 1'000'000'000) return sign + fraction(left, 1'000'000) + "ms";
  uint64_t minutes = left / 60'000'000'000;
  std::string seconds = fraction(left % 60'000'000'000, 1'000'000'000) + "s";
  if (minutes == 0) return sign + seconds;
  if (minutes < 60) return sign + std::to_string(minutes) + "m" + seconds;
  return sign + std::to_string(minutes / 60) + "h" + std::to_string(minutes % 60) + "m" + seconds;
}

std::string format_short_duration(int64_t nanos) {
  std::string text = format_duration(nanos);
  if (text.ends_with("m0s")) text.resize(text.size() - 2);
  if (text.ends_with("h0m")) text.resize(text.size() - 2);
  return text;
}

Timestamp Timestamp::from_ms(int64_t ms) { return from_ticks(ms, 1000); }
Timestamp Timestamp::from_ns(int64_t ns) { return from_ticks(ns, 1'000'000'000); }

std::optional<Timestamp> parse_rfc3339(std::string_view text) {
  unsigned year = 0, month = 0, day = 0, hour = 0, minute = 0, second = 0;
  if (!take_field(text, 4, "-", year) || !take_field(text, 2, "-", month) || !take_field(text, 2, "T", day) ||
      !take_field(text, 2, ":", hour) || !take_field(text, 2, ":", minute) || !take_field(text, 2, "", second))
    return std::nullopt;
  Timestamp time;
  if (text.starts_with('.')) {
    const size_t end = text.find_first_not_of("0123456789", 1);
    if (end == 1 || end == std::string_view::npos) return std::nullopt;
    for (size_t i = 1; i <= 9; ++i) time.nanos = time.nanos * 10 + (i < end ? text[i] - '0' : 0);
    text.remove_prefix(end);
  }
  const auto date = std::chrono::year(static_cast<int>(year)) / std::chrono::month(month) / std::chrono::day(day);
  const std::optional<int64_t> offset = parse_utc_offset(text);
  if (!offset || !date.ok() || hour > 23 || minute > 59 || second > 60) return std::nullopt;
  const int64_t days = std::chrono::sys_days(date).time_since_epoch().count();
  time.seconds = ((days * 24 + hour) * 60 + minute) * 60 + second - *offset;
  return time;
}

std::string format_rfc3339(Timestamp time, int digits) {
  const std::chrono::sys_seconds point{std::chrono::seconds(time.seconds)};
  const auto midnight = std::chrono::floor<std::chrono::days>(point);
  const std::chrono::year_month_day date(midnight);
  const int second = static_cast<int>((point - midnight).count());
  std::array<char, 64> buffer{};
  std::snprintf(buffer.data(), buffer.size(), "%04d-%02u-%02uT%02d:%02d:%02d.%09d", static_cast<int>(date.year()),
                static_cast<unsigned>(date.month()), static_cast<unsigned>(date.day()), second / 3600, second / 60 % 60,
                second % 60, static_cast<int>(time.nanos));
  std::string text = buffer.data();
  text.resize(digits == kSignificantDigits ? text.find_last_not_of('0') + 1 : text.size() - 9 + digits);
  if (text.ends_with('.')) text.pop_back();
  return text + "Z";
}

}  // namespace fairlead
