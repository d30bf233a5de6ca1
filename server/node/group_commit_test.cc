#include "server/node/group_commit.h"

#include <gtest/gtest.h>

#include <functional>

#include "server/io/sim/prng.h"
#include "server/node/cluster_for_test.h"

namespace fairlead::node {
namespace {

constexpr io::Nanos kCommitInterval = 2 * io::kMillisecond;

// Generates writes on a single member, in simulated time.
struct WriteLoad {
  explicit WriteLoad(io::Nanos interval) : cluster(1, [=](size_t, Config& c) { c.commit_interval = interval; }) {
    cluster.form();
  }
  io::Loop& loop() const { return *cluster.io(0).loop; }
  const GroupCommitStats& stats() { return cluster.node(0).stats().group_commit; }
  uint64_t syncs() { return cluster.node(0).log().stats().syncs; }
  void put(const std::function<void()>& then) {
    cluster.node(0).propose(state::Caller::cluster(), mvcc::PutRequest{"key", "value"},
                            [this, then](const Status& status, const mvcc::ApplyResult*) {
                              completed += status.is_ok();
                              then();
                            });
  }
  void put_until(io::Nanos end) {
    if (loop().now() >= end) return;
    const io::Nanos pause = round_trip + prng.between(0, 200 * io::kMicrosecond);
    loop().add_timer(loop().now() + pause, [this, end] { put([this, end] { put_until(end); }); });
  }
  // Both loads last a second.
  void closed_loop(int clients) {
    cluster.in_turn(0, [&](Node&) {
      for (int i = 0; i < clients; ++i) put_until(loop().now() + io::kSecond);
    });
    cluster.run_for(4 * io::kSecond);
  }
  void open_loop(int writes) {
    cluster.in_turn(0, [&](Node&) {
      for (int i = 0; i < writes; ++i)
        loop().add_timer(loop().now() + static_cast<io::Nanos>(prng.below(io::kSecond)), [this] { put([] {}); });
    });
    cluster.run_for(io::kSecond + 10 * kCommitInterval);
  }

  io::sim::Prng prng{1};
  io::Nanos round_trip = 100 * io::kMicrosecond;  // between the clients of closed_loop() and the member
  int completed = 0;
  TestCluster cluster;
};

TEST(GroupCommit, IndependentWritersShareOneSyncPerInterval) {
  WriteLoad off(0), on(kCommitInterval);
  off.open_loop(4000);
  on.open_loop(4000);
  EXPECT_EQ(on.completed, 4000);
  EXPECT_LT(on.syncs(), 600u);
  EXPECT_GT(off.syncs(), 2000u);
  EXPECT_EQ(off.stats().delayed, 0u);
}

TEST(GroupCommit, ASequentialWriterIsNotDelayed) {
  WriteLoad load(kCommitInterval);
  load.closed_loop(1);
  EXPECT_GT(load.completed, 1000);
  EXPECT_EQ(load.stats().delayed, 0u);
}

TEST(GroupCommit, WritersThatWaitForResponsesKeepMostOfTheirThroughput) {
  for (int clients : {2, 16, 48}) {
    for (int round_trip_us : {100, 1000, 2500, 5000}) {
      WriteLoad off(0), on(kCommitInterval);
      off.round_trip = on.round_trip = round_trip_us * io::kMicrosecond;
      off.closed_loop(clients);
      on.closed_loop(clients);
      EXPECT_GT(on.completed, off.completed * (clients < 32 ? 90 : 80) / 100)
          << clients << " clients, " << round_trip_us << " us";
    }
  }
}

TEST(GroupCommit, ResumesAfterASuspension) {
  WriteLoad load(kCommitInterval);
  load.closed_loop(4);
  EXPECT_GT(load.stats().misses, 3u);
  load.open_loop(4000);
  EXPECT_GT(load.stats().delayed, 350u);
}

TEST(GroupCommit, LargeUrgentAndOverdueBatchesDoNotWait) {
  WriteLoad load(0);
  GroupCommitStats stats;
  GroupCommit group(load.loop(), kCommitInterval, stats);
  auto waits = [&](size_t entries, size_t bytes, bool urgent = false) {
    for (size_t i = 0; i < entries; ++i) group.add(bytes, true, urgent);
    return group.should_wait();
  };
  load.cluster.in_turn(0, [&](Node&) {
    EXPECT_FALSE(waits(1, 1));
    EXPECT_TRUE(waits(kGroupCommitEntries - 1, 1));
    EXPECT_FALSE(waits(1, 1));
    EXPECT_FALSE(waits(1, kGroupCommitBytes));
    EXPECT_FALSE(waits(1, 1, true));
    EXPECT_FALSE(waits(0, 0));
    EXPECT_TRUE(waits(1, 1));
  });
  load.cluster.run_for(2 * kCommitInterval);
  load.cluster.in_turn(0, [&](Node&) { EXPECT_FALSE(group.should_wait()); });
  EXPECT_EQ(stats.misses, 1u);
}

}  // namespace
}  // namespace fairlead::node
