#include "ctl/cli/progress.h"

#include <gtest/gtest.h>

namespace fairlead::ctl {
namespace {

TEST(Progress, ShowsRateAndTimeLeft) {
  EXPECT_EQ(bytes_text({512 << 20, uint64_t{2} << 30, 32, 80}), "512 MiB of 2 GiB (25%), 16 MiB/s, 1m36s left");
  EXPECT_EQ(keys_text({12, 60, 4, 80}), "12 of 60 keys (20%), 3 keys/s, 16s left");
  EXPECT_EQ(keys_text({1, 1, 1, 80}), "1 of 1 key (100%), 1 key/s, 0s left");
}

TEST(Progress, HasNoEstimateWithoutARateOrATotal) {
  EXPECT_EQ(bytes_text({0, 1024, 0, 80}), "0 B of 1 KiB (0%), 0 B/s, time left unknown");
  EXPECT_EQ(bytes_text({32, 1 << 30, 0.25, 80}), "32 B of 1 GiB (0%), 128 B/s, time left unknown");
  EXPECT_EQ(bytes_text({2048, 0, 2, 80}), "2 KiB, 1 KiB/s, time left unknown");
}

TEST(Progress, BarFitsTheTerminal) {
  EXPECT_EQ(bar_text({0, 60, 0, 50}), "0 / 60 [__________] 0.00% 0 p/s, time left unknown");
  EXPECT_EQ(bar_text({30, 60, 10, 44}), "30 / 60 [---->______] 50.00% 3 p/s, 10s left");
  EXPECT_EQ(bar_text({60, 60, 1, 60}).find('_'), std::string::npos);
  EXPECT_LE(bar_text({1, 3'000'000, 1, 10}).size(), 60U);
}

}  // namespace
}  // namespace fairlead::ctl
