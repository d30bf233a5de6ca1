#include "server/node/checkpoint_policy.h"

#include <gtest/gtest.h>

namespace fairlead::node {
namespace {

constexpr uint64_t kMiB = 1 << 20;
using io::kSecond;

TEST(CheckpointPolicy, EachReasonCountsAlone) {
  const Config c;
  EXPECT_FALSE(
      checkpoint_due(c, {.tail_bytes = 31 * kMiB, .since_start = 999 * kSecond, .since_checkpoint = 299 * kSecond}));
  EXPECT_TRUE(checkpoint_due(c, {.tail_bytes = 32 * kMiB}));
  EXPECT_TRUE(checkpoint_due(c, {.since_checkpoint = 300 * kSecond}));
  EXPECT_FALSE(checkpoint_due(c, {.has_checkpoint = false}));
  EXPECT_TRUE(checkpoint_due(c, {.has_checkpoint = false, .since_start = kSecond}));
  EXPECT_FALSE(checkpoint_due(c, {.tail_bytes = kMiB - 1, .since_apply = 5 * kSecond}));
  EXPECT_TRUE(checkpoint_due(c, {.tail_bytes = kMiB, .since_apply = 5 * kSecond}));
  EXPECT_FALSE(checkpoint_due(c, {.log_out_of_space = true}));
  EXPECT_TRUE(checkpoint_due(c, {.log_out_of_space = true, .since_checkpoint = kSecond}));
}

TEST(CheckpointPolicy, ALongLogCountsOnlyWhenItHasGrown) {
  const Config c;
  const LogUsage full{200 * kMiB, 128 * kMiB, 1024 * kMiB}, larger_than_store{20 * kMiB, 128 * kMiB, kMiB};
  EXPECT_FALSE(log_has_grown(c, kMiB));
  EXPECT_FALSE(log_needs_checkpoint(c, full, 15 * kMiB, 0));
  EXPECT_TRUE(log_needs_checkpoint(c, full, 16 * kMiB, 0));
  EXPECT_FALSE(log_needs_checkpoint(c, larger_than_store, 4 * kMiB, 29 * kSecond));
  EXPECT_TRUE(log_needs_checkpoint(c, larger_than_store, 4 * kMiB, 30 * kSecond));
}

TEST(CheckpointPolicy, TheLargerTheLogTheFewerItIsKeptFor) {
  Config c;
  c.catchup_entries = 10;
  LogReaders readers{Index(1000), Index(800), Index(1000), Index(1)};
  auto first = [&](uint64_t percent, bool short_of_room = false) {
    return first_index_to_keep(c, {percent, 100, 0}, short_of_room, readers).value;
  };
  EXPECT_EQ(first(100), 801u);
  EXPECT_EQ(first(101), 991u);
  EXPECT_EQ(first(1, true), 1001u);
  readers.first_retained = Index(2000);
  EXPECT_EQ(first(1), 1001u) << "never beyond the checkpoint";
  readers.slowest_follower = Index(500);
  EXPECT_EQ(first(200), 501u);
  EXPECT_EQ(first(201), 991u);
  EXPECT_EQ(first(401), 1001u);
  readers.oldest_snapshot = Index(300);
  EXPECT_EQ(first(401), 301u);
  EXPECT_EQ(first(401, true), 1001u);
}

TEST(CheckpointPolicy, TheLogKeptForASnapshotGrowsWithTheStore) {
  Config c;
  EXPECT_EQ(snapshot_log_bytes_max(c, kMiB), 512 * kMiB);
  EXPECT_EQ(snapshot_log_bytes_max(c, 1000 * kMiB), 2000 * kMiB);
  EXPECT_EQ(snapshot_log_bytes_max(c, 8000 * kMiB), 4096 * kMiB);
  c.memory_bytes = 1024 * kMiB;
  EXPECT_EQ(snapshot_log_bytes_max(c, 8000 * kMiB), 1024 * kMiB);
}

}  // namespace

}  // namespace fairlead::node
