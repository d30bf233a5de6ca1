#include "operator/cron/cron.h"

#include <gtest/gtest.h>

#include <ctime>

namespace fairlead::cron {
namespace {

// All times in this file are UTC.
int64_t ms(const char* text) {
  std::tm time{};
  CHECK(::strptime(text, "%Y-%m-%d %H:%M", &time) != nullptr);
  return ::timegm(&time) * 1000;
}

// The rule runs at exactly these times after `from`, and each is due from its first millisecond on.
void expect_runs(const char* rule, const char* zone, const char* from, std::initializer_list<const char*> times) {
  int64_t last_ms = ms(from);
  for (const char* time : times) {
    SCOPED_TRACE(std::string(rule) + " at " + time);
    const Result<Runs> before = runs(rule, zone, last_ms, last_ms);
    ASSERT_TRUE(before.is_ok()) << before.status().to_string();
    EXPECT_EQ(before->next_ms, ms(time));
    EXPECT_EQ(runs(rule, zone, last_ms, ms(time) - 1)->due_ms, 0);
    EXPECT_EQ(runs(rule, zone, last_ms, ms(time))->due_ms, ms(time));
    last_ms = ms(time);
  }
}

void expect_error(const char* rule, const char* zone, const char* advice) {
  const Status status = runs(rule, zone, 0, ms("2026-01-01 00:00")).status();
  EXPECT_EQ(status.code(), Code::kInvalidArgument) << rule << " " << zone;
  EXPECT_NE(status.message().find(advice), std::string::npos) << status.to_string();
}

constexpr const char* kThursday = "2026-01-01 00:00";

TEST(Cron, ListsRangesStepsAndNames) {
  expect_runs("5,10-30/20 1 * * ?", "", kThursday,
              {"2026-01-01 01:05", "2026-01-01 01:10", "2026-01-01 01:30", "2026-01-02 01:05"});
  expect_runs(" 40/15\t*/12  * * * ", "", kThursday, {"2026-01-01 00:40", "2026-01-01 00:55", "2026-01-01 12:40"});
  expect_runs("0 0 ? feb Mon-TUE", "", kThursday, {"2026-02-02 00:00", "2026-02-03 00:00", "2026-02-09 00:00"});
  expect_runs("0 0 * * 6-7", "", kThursday, {"2026-01-03 00:00", "2026-01-04 00:00", "2026-01-10 00:00"});
  expect_runs("0 0 * * 1/2", "", kThursday, {"2026-01-02 00:00", "2026-01-05 00:00"});
  expect_runs("1/2147483647 * * * *", "", kThursday, {"2026-01-01 00:01", "2026-01-01 01:01"});
}

TEST(Cron, OneOfTwoRestrictedDayFieldsIsEnough) {
  expect_runs("0 0 6 * FRI", "", kThursday, {"2026-01-02 00:00", "2026-01-06 00:00", "2026-01-09 00:00"});
  expect_runs("0 0 */5 * FRI", "", kThursday, {"2026-01-02 00:00", "2026-01-06 00:00"});
}

TEST(Cron, Macros) {
  expect_runs("@hourly", "", kThursday, {"2026-01-01 01:00"});
  for (const char* rule : {"@daily", "@midnight"}) expect_runs(rule, "Asia/Kathmandu", kThursday, {"2026-01-01 18:15"});
  expect_runs("@weekly", "UTC", kThursday, {"2026-01-04 00:00"});
  expect_runs("@monthly", "Etc/GMT-1", kThursday, {"2026-01-31 23:00"});
  for (const char* rule : {"@yearly", "@annually"}) expect_runs(rule, "", kThursday, {"2027-01-01 00:00"});
  expect_runs("@every 1h30m", "Asia/Kathmandu", "1970-01-01 00:07", {"1970-01-01 01:30", "1970-01-01 03:00"});
  expect_runs("@every 2d", "", "1970-01-01 00:07", {"1970-01-03 00:00", "1970-01-05 00:00"});
}

TEST(Cron, LeapDays) { expect_runs("0 0 29 2 *", "", "2095-01-01 00:00", {"2096-02-29 00:00", "2104-02-29 00:00"}); }

TEST(Cron, OnlyTheLatestMissedRunIsDue) {
  const int64_t now_ms = ms("9000-06-01 12:00");
  EXPECT_EQ(runs("* * * * *", "Europe/Berlin", 0, now_ms + 59'999)->due_ms, now_ms);
  EXPECT_EQ(runs("@every 10s", "", 0, now_ms + 19'999)->due_ms, now_ms + 10'000);
  EXPECT_EQ(runs("0 0 29 2 *", "", 0, ms("2104-02-28 00:00"))->due_ms, ms("2096-02-29 00:00"));
}

TEST(Cron, ASystemClockThatWentBackRepeatsNothing) {
  const Runs result = runs("@hourly", "", ms("2026-01-01 05:00"), ms("2026-01-01 02:30")).value();
  EXPECT_EQ(result.due_ms, 0);
  EXPECT_EQ(result.next_ms, ms("2026-01-01 06:00"));
}

// Berlin's clocks change at 01:00 UTC on March 29 and October 25, 2026.
TEST(DaylightSaving, ASkippedTimeRunsRightAfterTheJump) {
  expect_runs("15,30 2 * * *", "Europe/Berlin", "2026-03-28 12:00", {"2026-03-29 01:00", "2026-03-30 00:15"});
  expect_runs("15 2 * * *", "Australia/Lord_Howe", "2026-10-03 00:00", {"2026-10-03 15:30", "2026-10-04 15:15"});
  expect_runs("0 12 * * *", "Pacific/Apia", "2011-12-29 23:00",
              {"2011-12-30 10:00", "2011-12-30 22:00"});  // a whole day
}

TEST(DaylightSaving, ARepeatedTimeRunsOnce) {
  expect_runs("30 2 * * *", "Europe/Berlin", "2026-10-24 12:00", {"2026-10-25 00:30", "2026-10-26 01:30"});
}

TEST(DaylightSaving, WildcardsGoByTheClock) {
  expect_runs("30 * * * *", "Europe/Berlin", "2026-03-29 00:00", {"2026-03-29 00:30", "2026-03-29 01:30"});
  expect_runs("30 * * * *", "Europe/Berlin", "2026-10-25 00:00",
              {"2026-10-25 00:30", "2026-10-25 01:30", "2026-10-25 02:30"});
  expect_runs("*/30 2 * * *", "Europe/Berlin", "2026-03-28 12:00", {"2026-03-30 00:00"});
  // From 00:01 back to 23:01 of the day before.
  expect_runs("*/30 * * * *", "America/St_Johns", "2010-11-07 02:00",
              {"2010-11-07 02:30", "2010-11-07 03:00", "2010-11-07 03:30"});
}

TEST(Cron, ErrorsSayWhatToDo) {
  for (const char* rule : {"", "* * * *", "0 0 0 * * *"}) expect_error(rule, "", "five fields");
  for (const char* rule : {"60 * * * *", "1, * * * *", "-1 * * * *", "1-2-3 * * * *", "99999999999 * * * *"})
    expect_error(rule, "", "0 to 59");
  for (const char* rule : {"*/0 * * * *", "*/ * * * *", "*/2/3 * * * *"}) expect_error(rule, "", "above 0");
  for (const char* rule : {"@every", "@every 0s", "@every 1500ms", "@every -1h", "@every 1w"})
    expect_error(rule, "", "whole seconds");
  for (const char* rule : {"TZ=UTC 0 0 * * *", "CRON_TZ=UTC @daily"}) expect_error(rule, "", "timeZone");
  for (const char* rule : {"@reboot", "@daily 3"}) expect_error(rule, "", "@hourly");
  expect_error("0 0 0 * *", "", "1 to 31");
  expect_error("0 0 * * 8", "", "SUN MON");
  expect_error("0 22-2 * * *", "", "two ranges");
  expect_error("0 0 30 2 *", "", "never runs");
}

TEST(Cron, AZoneIsAnIanaName) {
  for (const char* zone : {"Mars/Olympus", "Europe", "Local", "localtime", "/usr/share/zoneinfo/UTC", "Europe/../UTC",
                           "file:UTC", "right/UTC"}) {
    expect_error("@daily", zone, "IANA");
  }
}

}  // namespace
}  // namespace fairlead::cron
