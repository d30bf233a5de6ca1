#include "server/io/real/write_back_pacer.h"

#include <gtest/gtest.h>

namespace fairlead::io {
namespace {

TEST(WriteBackPacer, StepsAreSmallOnlyBesideSmallWalWrites) {
  WriteBackPacer pacer;
  const auto now = WriteBackPacer::Clock::now();
  EXPECT_EQ(pacer.step_bytes(now), 1 << 20);
  pacer.on_wal_write(2 << 20, now);
  EXPECT_EQ(pacer.step_bytes(now), 1 << 20);
  pacer.on_wal_write(400 << 10, now);
  EXPECT_EQ(pacer.step_bytes(now), 512 << 10);
  pacer.on_wal_write(4096, now);
  EXPECT_EQ(pacer.step_bytes(now), 256 << 10);
  EXPECT_EQ(pacer.step_bytes(now + std::chrono::seconds(1)), 1 << 20);
}

}  // namespace
}  // namespace fairlead::io
