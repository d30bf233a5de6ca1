#include <gtest/gtest.h>

#include "base/time.h"

namespace fairlead::api_v2 {
namespace {

TEST(V2Stats, DurationsAreWrittenAsGoWritesThem) {
  for (const char* text :
       {"0s", "999ns", "1µs", "1.001µs", "12.5ms", "1s", "59.000000001s", "1m0s", "10m59.3s", "1h0m0s", "2400h1m0.05s"})
    EXPECT_EQ(format_duration(parse_duration(text).value()), text);
}

}  // namespace
}  // namespace fairlead::api_v2
