#include "server/node/read_barrier.h"

#include <gtest/gtest.h>

#include "server/node/cluster_for_test.h"

namespace fairlead::node {
namespace {

TEST(NodeRead, OnlyTheSoleVoterOfAPrimarySkipsTheReadBarrier) {
  for (const size_t size : {1, 2, 3}) {
    TestCluster cluster(size);
    cluster.form();
    ASSERT_EQ(cluster.put(0, "key", "v"), Status());
    const auto reads_at_once = [&](size_t member) {
      mvcc::RangeResult result;
      cluster.in_turn(member, [&](Node& n) { (void)n.reads().range_now(state::Caller(), {.key = "key"}, result); });
      return !result.kvs.items.empty();
    };
    for (size_t member = 0; member < size; ++member) EXPECT_EQ(reads_at_once(member), size == 1);
    cluster.in_turn(0, [](Node& n) { n.set_gated(true); });
    EXPECT_FALSE(reads_at_once(0));
  }
}

TEST(NodeRead, ARestartedSoleVoterAppliesItsLogBeforeItSkipsTheReadBarrier) {
  TestCluster cluster(1);
  cluster.form();
  ASSERT_EQ(cluster.put(0, "key", "v"), Status());
  const int64_t revision = cluster.node(0).keyspace().revision();
  cluster.kill(0);
  cluster.start(0);
  ASSERT_TRUE(cluster.wait([&] { return cluster.running(0) && cluster.node(0).barrier().is_needless(); }));
  EXPECT_EQ(cluster.node(0).keyspace().revision(), revision);
}

}  // namespace
}  // namespace fairlead::node
