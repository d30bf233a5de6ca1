#include "base/retention.h"

#include <algorithm>
#include <chrono>
#include <numeric>
#include <optional>

namespace fairlead::backup {
namespace {

using std::chrono::days;
using std::chrono::floor;
using std::chrono::sys_days;
using std::chrono::sys_seconds;

int64_t day_of(sys_seconds time) { return floor<days>(time).time_since_epoch().count(); }
int64_t week_of(sys_seconds time) {
  const sys_days day = floor<days>(time);
  return (day - (std::chrono::weekday(day) - std::chrono::Monday)).time_since_epoch().count();
}
int64_t month_of(sys_seconds time) {
  const std::chrono::year_month_day date = floor<days>(time);
  return int{date.year()} * 12 + unsigned{date.month()};
}

// Keeps the newest backup of each day, week or month until the rule's count is reached.
struct Periods {
  const char* rule = nullptr;
  int64_t left = 0;
  int64_t (*of)(sys_seconds) = nullptr;
  std::optional<int64_t> current = {};

  bool keeps(sys_seconds time, bool oldest) {
    const int64_t period = of(time);
    if (left <= 0 || (period == current && !oldest)) return false;
    current = period;
    left--;
    return true;
  }
};

}  // namespace

std::vector<std::vector<std::string>> kept_by(const std::vector<int64_t>& times, const Retention& rules) {
  std::vector<std::vector<std::string>> out(times.size());
  std::vector<size_t> order(times.size());
  std::iota(order.begin(), order.end(), 0);
  std::stable_sort(order.begin(), order.end(), [&](size_t a, size_t b) { return times[a] > times[b]; });
  Periods all[] = {
      {"daily", rules.daily, day_of}, {"weekly", rules.weekly, week_of}, {"monthly", rules.monthly, month_of}};
  for (size_t rank = 0; rank < order.size(); rank++) {
    const int64_t time = times[order[rank]];
    std::vector<std::string>& why = out[order[rank]];
    if (static_cast<int64_t>(rank) < rules.last) why.emplace_back("last");
    if (rules.within_seconds > 0 && time >= times[order[0]] - rules.within_seconds) why.emplace_back("within");
    for (Periods& periods : all)
      if (periods.keeps(sys_seconds(std::chrono::seconds(time)), rank + 1 == order.size()))
        why.emplace_back(periods.rule);
    if (rank == 0 && why.empty()) why.emplace_back("newest");
  }
  return out;
}

}  // namespace fairlead::backup
