#include "operator/cron/cron.h"

#include <absl/time/civil_time.h>
#include <absl/time/time.h>

#include <algorithm>
#include <cctype>

#include "base/text.h"
#include "operator/cron/rule.h"

namespace fairlead::cron {

namespace {

// The rarest day, February 29, can be eight years away.
constexpr int kSearchDaysMax = 9 * 366;

enum Direction : int { kAtOrBefore = -1, kAfter = 1 };

// Abseil would also open paths, and files such as "localtime" that differ between machines.
bool is_zone_name(const std::string& name) {
  const auto allowed = [](unsigned char c) { return std::isalnum(c) != 0 || c == '_' || c == '-' || c == '+'; };
  for (const std::string& part : split(name, '/')) {
    if (part.empty() || part[0] < 'A' || part[0] > 'Z' || !std::all_of(part.begin(), part.end(), allowed)) return false;
  }
  return true;
}

Result<absl::TimeZone> load_zone(const std::string& name) {
  absl::TimeZone zone = absl::UTCTimeZone();
  if (name.empty() || (is_zone_name(name) && absl::LoadTimeZone(name, &zone))) return zone;
  return invalid_argument("unknown time zone '" + name + "': use an IANA time zone name, such as Europe/Berlin");
}

bool runs_on(const Rule& rule, absl::CivilDay day) {
  if (!rule.month.values[day.month()]) return false;
  const bool by_date = rule.day.values[day.day()];
  const bool by_weekday =
      rule.weekday.values[(static_cast<int>(absl::GetWeekday(day)) + 1) % 7];  // Abseil's Monday is 0
  return rule.day.unrestricted || rule.weekday.unrestricted ? by_date && by_weekday : by_date || by_weekday;
}

void add_times(const Rule& rule, const absl::TimeZone::TimeInfo& local, std::vector<int64_t>& times_ms) {
  const bool fixed = !rule.minute.begins_with_wildcard && !rule.hour.begins_with_wildcard;
  if (local.kind == absl::TimeZone::TimeInfo::SKIPPED) {
    if (fixed) times_ms.push_back(absl::ToUnixMillis(local.trans));
    return;
  }
  times_ms.push_back(absl::ToUnixMillis(local.pre));
  if (local.kind == absl::TimeZone::TimeInfo::REPEATED && !fixed) times_ms.push_back(absl::ToUnixMillis(local.post));
}

std::vector<int64_t> times_on(const Rule& rule, absl::TimeZone zone, absl::CivilDay day) {
  std::vector<int64_t> times_ms;
  if (!runs_on(rule, day)) return times_ms;
  for (int minute = 0; minute < 24 * 60; minute++) {
    if (rule.hour.values[minute / 60] && rule.minute.values[minute % 60]) {
      add_times(rule, zone.At(absl::CivilMinute(day) + minute), times_ms);
    }
  }
  return times_ms;
}

// A clock that is set back over midnight interleaves two days, so the search begins a day early and ends a day late.
std::optional<int64_t> nearest(const Rule& rule, absl::TimeZone zone, int64_t from_ms, Direction direction) {
  if (rule.every_ms != 0) return (from_ms / rule.every_ms + (direction == kAfter ? 1 : 0)) * rule.every_ms;
  const absl::CivilDay start = absl::ToCivilDay(absl::FromUnixMillis(from_ms), zone);
  std::optional<int64_t> best_ms;
  for (int days = -1, last = kSearchDaysMax; days <= last; days++) {
    for (const int64_t time_ms : times_on(rule, zone, start + days * direction)) {
      if ((time_ms > from_ms) != (direction == kAfter)) continue;
      if (!best_ms || time_ms * direction < *best_ms * direction) best_ms = time_ms;
      last = std::min(last, days + 1);
    }
  }
  return best_ms;
}

}  // namespace

Result<Runs> runs(const std::string& rule, const std::string& time_zone, int64_t after_ms, int64_t now_ms) {
  const Result<Rule> parsed = parse_rule(rule);
  if (!parsed.is_ok()) return invalid_argument("schedule '" + rule + "': " + std::string(parsed.status().message()));
  ASSIGN_OR_RETURN(const absl::TimeZone zone, load_zone(time_zone));
  const std::optional<int64_t> next_ms = nearest(*parsed, zone, std::max(after_ms, now_ms), kAfter);
  if (!next_ms)
    return invalid_argument("schedule '" + rule + "' never runs: the day does not exist in the selected months");
  const int64_t last_ms = nearest(*parsed, zone, now_ms, kAtOrBefore).value_or(0);
  return Runs{.due_ms = last_ms > after_ms ? last_ms : 0, .next_ms = *next_ms};
}

}  // namespace fairlead::cron
