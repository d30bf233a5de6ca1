#include "server/node/group_commit.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <functional>
#include <vector>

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
  void set_disk_latency(io::Nanos latency) { cluster.world().disk(cluster.host(0)).faults.write_latency = latency; }
  io::Nanos median_latency() {
    std::ranges::sort(latencies);
    return latencies[latencies.size() / 2];
  }
  void put(const std::function<void()>& then) {
    cluster.node(0).propose(state::Caller::cluster(), mvcc::PutRequest{"key", "value"},
                            [this, then, began = loop().now()](const Status& status, const mvcc::ApplyResult*) {
                              completed += status.is_ok();
                              latencies.push_back(loop().now() - began);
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
  std::vector<io::Nanos> latencies;
  TestCluster cluster;
};

// A GroupCommit without a node, whose commit latencies the test chooses.
struct Policy {
  // TestCluster::in_turn() would take milliseconds of simulated time.
  void run(const std::function<void()>& step) {
    bool ran = false;
    load.cluster.world().post(load.cluster.host(0), [&] {
      step();
      ran = true;
    });
    while (!ran) load.cluster.run_for(io::kMicrosecond);
  }
  // Commits enough batches with this latency for the average to settle.
  void commit(io::Nanos latency, int batches = 100) {
    for (int i = 0; i < batches; ++i) {
      run([&] { group.on_submitted(++last_id); });
      load.cluster.run_for(latency);
      run([&] { group.on_applied(last_id); });
    }
  }
  bool waits(size_t entries, size_t bytes = 1, bool urgent = false, size_t in_flight = 0) {
    bool result = false;
    run([&] {
      for (size_t i = 0; i < entries; ++i) group.add(bytes, true, urgent);
      result = group.should_wait(in_flight);
    });
    return result;
  }
  // Submits a batch, and returns how long the next one waits while proposals keep arriving.
  io::Nanos delay() {
    EXPECT_FALSE(waits(kGroupCommitEntries));
    const io::Nanos began = load.loop().now();
    while (waits(1)) load.cluster.run_for(kStep);
    return load.loop().now() - began;
  }

  static constexpr io::Nanos kStep = 80 * io::kMicrosecond;     // slow enough that the batch does not fill up
  static constexpr io::Nanos kJitter = 200 * io::kMicrosecond;  // of the simulated event loop
  WriteLoad load{0};
  GroupCommitStats stats;
  GroupCommit group{load.loop(), kCommitInterval, stats};
  uint64_t last_id = 0;
};

TEST(GroupCommit, IndependentWritersShareOneSyncPerInterval) {
  WriteLoad off(0), on(kCommitInterval);
  for (WriteLoad* load : {&off, &on}) {
    load->open_loop(100);
    load->set_disk_latency(io::kMillisecond / 2);
    load->open_loop(4000);
  }
  EXPECT_EQ(on.completed, 4100);
  EXPECT_LT(on.syncs(), off.syncs() * 2 / 3);
  EXPECT_EQ(off.stats().delayed, 0u);
}

TEST(GroupCommit, WritesHardlyWaitWhileTheDiskKeepsUp) {
  for (const int rate : {1000, 4000}) {
    WriteLoad off(0), on(kCommitInterval);
    off.open_loop(rate);
    on.open_loop(rate);
    EXPECT_LT(on.median_latency(), off.median_latency() + kCommitInterval / 10) << rate << " writes per second";
  }
}

TEST(GroupCommit, TheDelayFollowsTheQueueingUpToTheInterval) {
  Policy policy;
  policy.commit(io::kMillisecond);
  EXPECT_LT(policy.delay(), Policy::kJitter);
  policy.commit(io::kMillisecond + 300 * io::kMicrosecond);
  EXPECT_LT(std::abs(policy.delay() - 900 * io::kMicrosecond), Policy::kJitter);
  policy.commit(20 * io::kMillisecond);
  EXPECT_LT(std::abs(policy.delay() - kCommitInterval), Policy::kJitter);
  policy.commit(io::kMillisecond, 200);
  EXPECT_LT(policy.delay(), Policy::kJitter);
}

TEST(GroupCommit, ADistantLeaderIsNotTakenForQueueing) {
  Policy policy;
  policy.commit(io::kMillisecond);
  policy.commit(100 * io::kMillisecond, 400);
  EXPECT_LT(policy.delay(), Policy::kJitter);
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
  load.open_loop(100);
  load.set_disk_latency(io::kMillisecond / 2);
  load.closed_loop(4);
  EXPECT_GT(load.stats().misses, 3u);
  load.open_loop(4000);
  EXPECT_GT(load.stats().delayed, 350u);
}

TEST(GroupCommit, LargeUrgentAndOverdueBatchesDoNotWait) {
  Policy policy;
  policy.commit(io::kMillisecond);
  policy.commit(20 * io::kMillisecond);
  EXPECT_FALSE(policy.waits(kGroupCommitEntries));
  EXPECT_TRUE(policy.waits(kGroupCommitEntries - 1));
  EXPECT_FALSE(policy.waits(1));
  EXPECT_TRUE(policy.waits(99, 1, false, 100));
  EXPECT_FALSE(policy.waits(1, 1, false, 100));
  EXPECT_FALSE(policy.waits(1, kGroupCommitBytes));
  EXPECT_FALSE(policy.waits(1, 1, true));
  EXPECT_FALSE(policy.waits(0));
  EXPECT_TRUE(policy.waits(1));
  policy.load.cluster.run_for(kCommitInterval);
  EXPECT_FALSE(policy.waits(0));
  EXPECT_EQ(policy.stats.misses, 1u);
}

}  // namespace
}  // namespace fairlead::node
