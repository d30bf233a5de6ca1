#include "base/time.h"

#include <gtest/gtest.h>

#include "base/units.h"

namespace fairlead {
namespace {

TEST(Time, DurationsRoundTrip) {
  for (const char* text : {"0s", "999ns", "1µs", "1.001µs", "12.5ms", "1s", "59.000000001s", "10m59.3s", "1h0m0s",
                           "2400h1m0.05s", "-2.25s", "1m0s", "1h0m10s", "2562047h47m16.854775807s"})
    EXPECT_EQ(format_duration(parse_duration(text).value_or(1)), text);
  for (const char* text : {"0s", "10s", "10m", "1m10s", "24h", "1h10m"})
    EXPECT_EQ(format_short_duration(parse_duration(text).value_or(1)), text);
}

TEST(Time, DaysAreAnExtensionOfTheSyntaxOfGo) {
  for (const auto& [days, hours] : {std::pair{"7d", "168h"}, {"1d12h", "36h"}, {"0.5d", "12h"}, {"-1d", "-24h"}}) {
    ASSERT_TRUE(parse_duration_with_days(days)) << days;
    EXPECT_EQ(parse_duration_with_days(days), parse_duration(hours)) << days;
    EXPECT_FALSE(parse_duration(days)) << days;
  }
  for (const char* text : {"d", "7 d", "7D", "7days", "1w", "106752d"})
    EXPECT_FALSE(parse_duration_with_days(text)) << text;
}

TEST(Time, ParsesRfc3339) {
  const auto utc = [](const char* text) {
    const std::optional<Timestamp> time = parse_rfc3339(text);
    return time ? format_rfc3339(*time, kSignificantDigits) : "invalid";
  };
  EXPECT_EQ(utc("2024-03-01T00:30:10.1234567891+01:30"), "2024-02-29T23:00:10.123456789Z");
  EXPECT_EQ(utc("2026-12-31T23:00:00.50-02:00"), "2027-01-01T01:00:00.5Z");
  for (const char* text : {"0001-01-01T00:00:00Z", "9999-12-31T23:59:50Z"}) EXPECT_EQ(utc(text), text);
  for (const char* text :
       {"", "2026", "2026-02-29T00:00:00Z", "2026-01-01T24:00:00Z", "2026-01-01T00:00:00", "2026-01-01T00:00:00.Z",
        "2026-01-01T00:00:00.5", "2026-1-01T00:00:00Z", "2026-01-01T00:00:00+01", "2026-01-01T00:00:00Z "})
    EXPECT_EQ(utc(text), "invalid") << text;
}

TEST(Time, FormatsRfc3339) {
  EXPECT_EQ(format_rfc3339(Timestamp::from_ms(1'000'000'000'999)), "2001-09-09T01:46:40Z");
  EXPECT_EQ(format_rfc3339(Timestamp::from_ms(-1), 6), "1969-12-31T23:59:59.999000Z");
  EXPECT_EQ(Timestamp::from_ns(-1).ms(), -1);
}

TEST(Units, SizesAreBinary) {
  EXPECT_EQ(format_bytes(0), "0 B");
  EXPECT_EQ(format_bytes(1023), "1023 B");
  EXPECT_EQ(format_bytes(1536), "1.5 KiB");
  EXPECT_EQ(format_bytes((1 << 20) - 1), "1 MiB");
  EXPECT_EQ(format_bytes(uint64_t{2} << 30), "2 GiB");
  EXPECT_EQ(format_bytes(UINT64_MAX), "16 EiB");
}

TEST(Units, CountsHaveTheRightPlural) {
  EXPECT_EQ(format_count(0, "key"), "0 keys");
  EXPECT_EQ(format_count(1, "entry", "entries"), "1 entry");
  EXPECT_EQ(format_count(2, "entry", "entries"), "2 entries");
}

}  // namespace
}  // namespace fairlead
