// Tests how long a leader keeps its log for a member that catches up from a snapshot while writes continue.
#include <gtest/gtest.h>

#include <string>

#include "server/node/cluster_for_test.h"

namespace fairlead::node {
namespace {

// The store has 4 MB, 60 times the usual limit of the log. Member 2 has missed all of it.
struct SnapshotCatchUp : ::testing::Test {
  void SetUp() override {
    cluster.form();
    ASSERT_TRUE(cluster.make_leader(0));
    cluster.kill(2);
    cluster.run_for(3 * io::kSecond);
    write(100, 40'000);
    cluster.start(2);
    ASSERT_TRUE(cluster.wait([&] { return cluster.running(2) && leader().stats().snapshot_throttled_ns > 0; }));
  }
  Node& leader() { return cluster.node(0); }
  Node& follower() { return cluster.node(2); }
  void write(int count, size_t bytes = 1) {  // each write takes at least 4 KiB of log
    for (int i = 0; i < count; ++i) ASSERT_EQ(cluster.put(0, "key", std::string(bytes, 'x')), Status());
  }
  void pause_before_loading_the_index() {
    while (true) {
      cluster.workers(2).hold_next();
      ASSERT_TRUE(cluster.wait([&] { return cluster.workers(2).holding(); }));
      if (follower().store().state().applied > follower().applied()) return;
      cluster.workers(2).let_go();
    }
  }
  bool log_is_short() {
    write(100);
    return leader().log().bytes_total() < 1 << 20;
  }
  void expect_one_install() {
    ASSERT_TRUE(cluster.wait([&] { return follower().applied() == leader().applied(); }, 600 * io::kSecond));
    EXPECT_EQ(follower().stats().snapshots_installed, 1u);
    EXPECT_TRUE(log_is_short());
  }

  TestCluster cluster{3, [](size_t, Config& c) {
                        c.checkpoint_log_bytes = 64 << 10;
                        c.log_keep_bytes = 0;
                        c.compression = false;
                        c.snapshot_bytes_per_second = 64 << 10;
                      }};
};

TEST_F(SnapshotCatchUp, TheLogIsKeptThroughASlowTransferAndInstall) {
  write(300);
  pause_before_loading_the_index();
  cluster.run_for(kSnapshotIdleTimeout + io::kSecond);
  EXPECT_FALSE(log_is_short());
  cluster.workers(2).let_go();
  write(100);
  expect_one_install();
}

TEST_F(SnapshotCatchUp, ATransferSwitchesToANewerSnapshotWhenTheLogExceedsItsLimit) {
  const Index offered = leader().store().state().applied;
  for (int i = 0; i < 40 && leader().log().first_index() <= offered + 1; ++i) write(100);
  ASSERT_GT(leader().log().first_index(), offered + 1);
  ASSERT_EQ(follower().stats().snapshots_installed, 0u);
  expect_one_install();
}

TEST_F(SnapshotCatchUp, TheLogIsReleasedIfTheMemberHangs) {
  pause_before_loading_the_index();
  write(300);
  EXPECT_FALSE(log_is_short());
  cluster.run_for(kCatchUpIdleTimeout);
  EXPECT_TRUE(log_is_short());
}

TEST_F(SnapshotCatchUp, TheLogIsReleasedIfTheMemberDies) {
  write(300);
  EXPECT_FALSE(log_is_short());
  cluster.kill(2);
  cluster.run_for(3 * io::kSecond);
  EXPECT_TRUE(log_is_short());
}

}  // namespace
}  // namespace fairlead::node
