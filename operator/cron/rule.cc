#include "operator/cron/rule.h"

#include <algorithm>
#include <iterator>
#include <sstream>

#include "base/text.h"
#include "base/time.h"

namespace fairlead::cron {

namespace {

struct Range {
  int first = 0;
  int last = 0;
};

struct FieldKind {
  const char* name = "";
  Range all;          // the values that a wildcard matches
  int value_max = 0;  // above all.last only for Sunday as 7
  std::string_view names;
};

constexpr FieldKind kMinute{"minute", {0, 59}, 59, ""};
constexpr FieldKind kHour{"hour", {0, 23}, 23, ""};
constexpr FieldKind kDay{"day of the month", {1, 31}, 31, ""};
constexpr FieldKind kMonth{"month", {1, 12}, 12, "JAN FEB MAR APR MAY JUN JUL AUG SEP OCT NOV DEC"};
constexpr FieldKind kWeekday{"day of the week", {0, 6}, 7, "SUN MON TUE WED THU FRI SAT"};

constexpr std::pair<std::string_view, const char*> kMacros[] = {
    {"@yearly", "0 0 1 1 *"}, {"@annually", "0 0 1 1 *"}, {"@monthly", "0 0 1 * *"}, {"@weekly", "0 0 * * 0"},
    {"@daily", "0 0 * * *"},  {"@midnight", "0 0 * * *"}, {"@hourly", "0 * * * *"}};

bool is_wildcard(std::string_view text) { return text == "*" || text == "?"; }

std::optional<int> parse_name(std::string_view text, const FieldKind& kind) {
  const std::vector<std::string> names = split(lower_case(kind.names), ' ');
  const auto found = std::find(names.begin(), names.end(), lower_case(text));
  if (text.empty() || found == names.end()) return std::nullopt;
  return kind.all.first + static_cast<int>(found - names.begin());
}

Result<int> parse_value(const std::string& text, const FieldKind& kind) {
  std::optional<int> value = parse_integer<int>(text);
  if (!value) value = parse_name(text, kind);
  if (value && *value >= kind.all.first && *value <= kind.value_max) return *value;
  return invalid_argument("'" + text + "' is not a valid " + kind.name + ": use " + std::to_string(kind.all.first) +
                          " to " + std::to_string(kind.value_max) +
                          (kind.names.empty() ? "" : ", or " + std::string(kind.names)));
}

Result<Range> parse_range(const std::string& text, bool has_step, const FieldKind& kind) {
  if (is_wildcard(text)) return kind.all;
  const size_t dash = text.find('-');
  ASSIGN_OR_RETURN(const int first, parse_value(text.substr(0, dash), kind));
  if (dash == std::string::npos) return Range{first, has_step ? std::max(first, kind.all.last) : first};
  ASSIGN_OR_RETURN(const int last, parse_value(text.substr(dash + 1), kind));
  if (first > last)
    return invalid_argument("the range '" + text + "' runs backwards: write it as a list of two ranges");
  return Range{first, last};
}

Status add_item(const std::string& item, const FieldKind& kind, Field& field) {
  const size_t slash = item.find('/');
  const bool has_step = slash != std::string::npos;
  const int step = has_step ? parse_integer<int>(item.substr(slash + 1)).value_or(0) : 1;
  if (step < 1) return invalid_argument("the step of '" + item + "' must be a number above 0");
  const std::string range_text = item.substr(0, slash);
  ASSIGN_OR_RETURN(const Range range, parse_range(range_text, has_step, kind));
  for (int64_t value = range.first; value <= range.last; value += step) field.values.set(value);
  if (is_wildcard(range_text) && step == 1) field.unrestricted = true;
  return {};
}

Result<Field> parse_field(const std::string& text, const FieldKind& kind) {
  Field field;
  field.begins_with_wildcard = is_wildcard(text.substr(0, 1));
  for (const std::string& item : split(text, ',')) RETURN_IF_ERROR(add_item(item, kind, field));
  return field;
}

Result<Rule> parse_fields(const std::vector<std::string>& words) {
  if (words.size() != 5) {
    return invalid_argument(
        "expected five fields (minute, hour, day of the month, month, day of the week), as in '0 3 * * *'");
  }
  Rule rule;
  ASSIGN_OR_RETURN(rule.minute, parse_field(words[0], kMinute));
  ASSIGN_OR_RETURN(rule.hour, parse_field(words[1], kHour));
  ASSIGN_OR_RETURN(rule.day, parse_field(words[2], kDay));
  ASSIGN_OR_RETURN(rule.month, parse_field(words[3], kMonth));
  ASSIGN_OR_RETURN(rule.weekday, parse_field(words[4], kWeekday));
  if (rule.weekday.values[7]) rule.weekday.values.set(0);
  return rule;
}

Result<Rule> parse_interval(const std::vector<std::string>& words) {
  constexpr int64_t kSecondNs = 1'000'000'000;
  const int64_t interval_ns = words.size() == 2 ? parse_duration_with_days(words[1]).value_or(0) : 0;
  if (interval_ns < kSecondNs || interval_ns % kSecondNs != 0) {
    return invalid_argument("@every needs a duration of whole seconds, such as 10s or 1h30m");
  }
  Rule rule;
  rule.every_ms = interval_ns / 1'000'000;
  return rule;
}

}  // namespace

Result<Rule> parse_rule(const std::string& text) {
  if (text.find("TZ=") != std::string::npos) {
    return invalid_argument("TZ and CRON_TZ are not supported in a schedule: use the field timeZone");
  }
  std::istringstream stream(text);
  const std::vector<std::string> words(std::istream_iterator<std::string>{stream}, {});
  if (words.empty() || !words[0].starts_with('@')) return parse_fields(words);
  if (words[0] == "@every") return parse_interval(words);
  for (const auto& [name, fields] : kMacros) {
    if (words.size() == 1 && words[0] == name) return parse_rule(fields);
  }
  return invalid_argument("unknown macro: use @hourly, @daily, @weekly, @monthly, @yearly or @every DURATION");
}

}  // namespace fairlead::cron
