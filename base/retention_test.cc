#include "base/retention.h"
#include "base/time.h"

#include <gtest/gtest.h>

namespace fairlead::backup {
namespace {

constexpr int64_t kHour = 3600, kDay = 24 * kHour;
constexpr int64_t kMonday = 1797811200;  // 2026-12-21T00:00:00Z

// Returns one digit per time, such as "1011", where 1 means kept.
std::string kept(const std::vector<int64_t>& times, const Retention& rules) {
  std::string out;
  for (const std::vector<std::string>& why : kept_by(times, rules)) out += why.empty() ? '0' : '1';
  return out;
}

TEST(Retention, TheNewestStaysWhateverTheRules) {
  EXPECT_EQ(format_rfc3339({kMonday}), "2026-12-21T00:00:00Z");
  EXPECT_EQ(kept({}, {}), "");
  EXPECT_EQ(kept({5}, {}), "1");
  EXPECT_EQ(kept({5, 7, 6}, {}), "010");
  EXPECT_EQ(kept({5, 7, 6}, {.last = -3, .within_seconds = -1}), "010");
  EXPECT_EQ(kept_by({5, 7}, {})[1], std::vector<std::string>{"newest"});
}

TEST(Retention, LastAndWithin) {
  EXPECT_EQ(kept({1, 2, 3, 4}, {.last = 2}), "0011");
  EXPECT_EQ(kept({1, 2, 3, 4}, {.last = 9}), "1111");
  // Counted from the newest, not from today: a job that stopped long ago loses nothing.
  EXPECT_EQ(kept({0, kHour, 48 * kHour, 49 * kHour}, {.within_seconds = 48 * kHour}), "0111");
}

TEST(Retention, TheNewestOfEachPeriod) {
  const int64_t t = kMonday;
  EXPECT_EQ(kept({t - 30 * kHour, t - 2 * kHour, t - kHour, t + kHour, t + 2 * kHour}, {.daily = 2}), "00101");
  // Weeks start on Monday, so Sunday evening belongs to the previous week.
  EXPECT_EQ(kept({t - 9 * kDay, t - 2 * kDay, t - kHour, t + kHour, t + 3 * kDay}, {.weekly = 2}), "00101");
  EXPECT_EQ(kept({t - 40 * kDay, t - 20 * kDay - kHour, t - 20 * kDay, t}, {.monthly = 2}), "0101");
}

TEST(Retention, TheOldestStaysWhileThereAreTooFew) {
  const int64_t t = kMonday;
  EXPECT_EQ(kept({t, t + kHour, t + 2 * kHour}, {.daily = 3}), "101");
  EXPECT_EQ(kept({t, t + kHour, t + 2 * kHour}, {.daily = 1}), "001");
}

// Days without a backup do not count.
TEST(Retention, RulesAdd) {
  std::vector<int64_t> times;
  for (int day = 0; day < 60; day++) times.push_back(kMonday - day * kDay);
  const std::vector<std::vector<std::string>> why = kept_by(times, {.last = 2, .daily = 7, .weekly = 4, .monthly = 2});
  size_t count = 0;
  for (const std::vector<std::string>& one : why) count += one.empty() ? 0 : 1;
  EXPECT_EQ(why[0], (std::vector<std::string>{"last", "daily", "weekly", "monthly"}));
  EXPECT_EQ(why[21], std::vector<std::string>{"monthly"});  // 30 November
  EXPECT_EQ(count,
            7U + 2 + 1);  // weekly keeps 21, 20, 13 and 6 December, of which daily also keeps two
}

}  // namespace
}  // namespace fairlead::backup
