#include "base/backoff.h"

#include <gtest/gtest.h>

namespace fairlead {
namespace {

TEST(Backoff, DoublesUpToItsMaximumAndStartsAgainAfterAReset) {
  Backoff<int64_t> backoff(100, 350);
  for (const int64_t expected : {100, 200, 350, 350}) EXPECT_EQ(backoff.next(), expected);
  backoff.reset();
  EXPECT_EQ(backoff.last(), 0);
  EXPECT_EQ(backoff.next(), 100);
}

TEST(Backoff, JitterShortensTheDelayByAtMostHalf) {
  EXPECT_EQ(Backoff<int64_t>(100, 100).next_with_jitter(0), 50);
  EXPECT_EQ(Backoff<int64_t>(100, 100).next_with_jitter(1024), 100);
}

}  // namespace
}  // namespace fairlead
