// Tests which followers the leader keeps its log for.
#include <gtest/gtest.h>

#include "server/raft/cluster_for_test.h"

namespace fairlead::raft {
namespace {

TEST(Retention, ASlowFollowerCountsUntilItIsSilentForAnElectionTimeout) {
  const MemberId leader(1), fast(2), slow(3);
  TestCluster cluster;
  for (MemberId id : {leader, fast, slow}) cluster.add(id, Configuration{{leader, fast, slow}, {}});
  cluster.raft(leader).connected(fast, true);
  cluster.stabilize(cluster.ids());
  Raft& raft = cluster.raft(leader);
  ASSERT_TRUE(raft.is_leader());

  const Index behind = raft.commit();
  cluster.member(slow).hold_writes = true;
  ASSERT_TRUE(raft.propose({Bytes::copy("entry")}).ok());
  cluster.stabilize(cluster.ids());
  ASSERT_GT(raft.commit(), behind);
  for (uint32_t tick = 0; tick < 3 * cluster.options.election_ticks; ++tick) {
    raft.tick();
    ASSERT_EQ(raft.slowest_active_match(), behind) << "at tick " << tick;
    cluster.stabilize(cluster.ids());
  }

  cluster.cut(leader, slow);
  for (uint32_t tick = 0; tick <= cluster.options.election_ticks; ++tick) {
    raft.tick();
    cluster.stabilize(cluster.ids());
  }
  EXPECT_EQ(raft.slowest_active_match(), raft.commit());
}

}  // namespace
}  // namespace fairlead::raft
