// Tests the memory limit and the quota on simulated members. e2e/memory tests real cgroups.
#include <gtest/gtest.h>

#include "server/node/cluster_for_test.h"

namespace fairlead::node {
namespace {

constexpr uint64_t kSmallMemory = 8 << 20;

std::string long_key(int n) { return std::to_string(n) + std::string(50'000, 'k'); }

// Runs a call that takes a callback with a status and a result.
template <typename Call>
Status status_of(TestCluster& cluster, const Call& call) {
  std::optional<Status> status;
  cluster.in_turn(0, [&](Node& node) { call(node, [&](const Status& s, auto) { status = s; }); });
  cluster.wait([&] { return status.has_value(); });
  return status.value_or(err_timeout());
}

Status execute(TestCluster& cluster, const mvcc::Command& command) {
  return status_of(cluster, [&](Node& node, auto done) { node.propose(command, done); });
}

TEST(NodeMemory, AnAbsentVoterStillLimitsTheData) {
  TestCluster cluster(3, [](size_t member, Config& c) { c.memory_bytes = member == 2 ? kSmallMemory : 1 << 30; });
  cluster.form();
  const uint64_t limit = MemoryPlan{kSmallMemory}.data_max();
  ASSERT_TRUE(cluster.wait([&] { return cluster.node(0).memory().data_max() == limit; }));
  for (size_t member : {0, 1, 2}) cluster.kill(member);
  for (size_t member : {0, 1}) cluster.start(member);
  ASSERT_TRUE(cluster.wait([&] { return cluster.running(0) && cluster.node(0).published(); }));

  Status status;
  for (int i = 0; i < 100 && status.is_ok(); ++i) status = cluster.put(0, long_key(i), "");
  EXPECT_EQ(status, state::err_no_space());
  EXPECT_LT(cluster.node(0).memory().data().total(), limit + 2 * long_key(0).size());

  EXPECT_TRUE(execute(cluster, mvcc::DeleteRangeRequest{"0", ":"}).is_ok());
  const int64_t deleted_at = cluster.node(0).keyspace().revision();
  EXPECT_TRUE(execute(cluster, mvcc::CompactRequest{deleted_at}).is_ok());
  EXPECT_TRUE(cluster.wait([&] { return cluster.node(0).state().alarms().all().empty(); }));
  EXPECT_EQ(cluster.node(1).keyspace().compact_revision(), deleted_at + 1) << "one purge, though both may propose it";
  EXPECT_TRUE(cluster.put(0, "k", "v").is_ok());
}

TEST(NodeMemory, ASlowLogDoesNotPostponeCheckpoints) {
  constexpr uint64_t kMemory = 128 << 20;
  const std::string value(100'000, 'v');
  for (size_t leader : {0, 2}) {
    TestCluster cluster(3, [&](size_t member, Config& c) { c.memory_bytes = member == 2 ? kMemory : 1 << 30; });
    cluster.form();
    ASSERT_TRUE(cluster.make_leader(leader));
    cluster.world().disk(cluster.host(2)).faults.write_latency = 200 * io::kMillisecond;
    for (int i = 0; i < 200; ++i) {
      ASSERT_TRUE(cluster.put(0, "k", value).is_ok());
      ASSERT_LT(cluster.node(2).keyspace().checkpoint_memory(), MemoryPlan{kMemory}.checkpoint() + 2 * value.size());
    }
    EXPECT_TRUE(cluster.wait([&] { return cluster.node(2).applied() == cluster.node(0).applied(); }));
  }
}

TEST(NodeMemory, ALeaderThatWaitsForItsStalledLogTransfersLeadership) {
  TestCluster cluster(3, [](size_t, Config& c) { c.memory_bytes = 128 << 20; });
  cluster.form();
  ASSERT_TRUE(cluster.make_leader(2));
  cluster.world().disk(cluster.host(2)).faults.write_latency = 600 * io::kSecond;
  for (int i = 0; i < 200 && cluster.node(2).applied() >= cluster.node(0).applied(); ++i)
    ASSERT_TRUE(cluster.put(0, "k", std::string(100'000, 'v')).is_ok());
  EXPECT_TRUE(cluster.wait([&] { return !cluster.node(2).is_leader(); }, 5 * io::kSecond));
}

TEST(NodeMemory, AStreamedListOfLargeValuesDoesNotEvictTheCache) {
  TestCluster cluster(1, [](size_t, Config& c) { c.value_cache_bytes = 2 << 20; });
  cluster.form();
  for (int i = 0; i < 200; ++i) ASSERT_TRUE(cluster.put(0, "a" + std::to_string(i), std::string(50'000, 'v')).is_ok());
  ASSERT_TRUE(cluster.put(0, "recent", "v").is_ok());
  cluster.run_for(10 * io::kSecond);  // for the checkpoint

  struct Sink final : RangeSink {
    bool on_chunk(const mvcc::RangeResult&) override { return true; }
    void on_end(const Status&, const mvcc::RangeResult* last) override { count = last ? last->count : -1; }
    int64_t count = 0;
  } sink;
  cluster.in_turn(0, [&](Node& node) { node.reads().open_range({}, {}, {"a", "b"}, &sink); });
  ASSERT_TRUE(cluster.wait([&] { return sink.count == 200; }));
  EXPECT_GT(cluster.node(0).stats().cold_reads, 100U);
  const mvcc::Keyspace& keyspace = cluster.node(0).keyspace();
  EXPECT_TRUE(keyspace.memory_record("recent", {keyspace.revision(), 0}));
}

TEST(NodeMemory, NothingIsPublishedWhileAnOlderReleaseRuns) {
  TestCluster cluster(3, [](size_t member, Config& c) {
    c.memory_bytes = kSmallMemory;
    if (member == 2) c.feature_level = state::kLevelMemory - 1;
  });
  cluster.form();
  cluster.run_for(5 * io::kSecond);
  EXPECT_EQ(cluster.node(0).state().member_memory().encode(), "");
  EXPECT_EQ(cluster.node(0).memory().data_max(), MemoryPlan{kSmallMemory}.data_max());
}

TEST(NodeMemory, AMemberThatIsTooSmallExitsUnlessOverridden) {
  Config given;
  TestCluster cluster(1, [&](size_t, Config& c) {
    c.memory_bytes = given.memory_bytes;
    c.skip_memory_check = given.skip_memory_check;
  });
  cluster.form();
  for (int i = 0; i < 100; ++i) ASSERT_TRUE(cluster.put(0, long_key(i), "v").is_ok());
  cluster.run_for(10 * io::kSecond);  // for a checkpoint
  cluster.kill(0);
  given.memory_bytes = kSmallMemory;
  cluster.start(0);
  ASSERT_TRUE(cluster.wait([&] { return !cluster.fatal(0).empty(); }));
  EXPECT_NE(cluster.fatal(0).find("this member needs 32 MiB"), std::string::npos) << cluster.fatal(0);

  cluster.kill(0);
  given.skip_memory_check = true;
  cluster.start(0);
  ASSERT_TRUE(cluster.wait([&] { return cluster.running(0) && cluster.node(0).published(); }));
  EXPECT_EQ(cluster.node(0).keyspace().stats().keys, 100u);
  EXPECT_EQ(cluster.put(0, "k", "v"), state::err_no_space());
}

TEST(NodeMemory, ProposalsInFlightAreLimitedButDeletesPass) {
  TestCluster cluster(1, [](size_t, Config& c) { c.memory_bytes = kSmallMemory; });
  cluster.form();
  const std::string value(500'000, 'v');
  int refused = 0;
  const Status deleted = status_of(cluster, [&](Node& node, auto done) {
    for (int i = 0; i < 20; ++i)
      node.propose(mvcc::PutRequest{"k", value},
                   [&](const Status& s, auto) { refused += s == err_too_many_requests(); });
    node.propose(mvcc::DeleteRangeRequest{"k"}, done);
  });
  EXPECT_TRUE(deleted.is_ok()) << deleted.to_string();
  EXPECT_EQ(refused, 15);
}

TEST(NodeMemory, TheQuotaCountsLeasesAndRoles) {
  for (bool leases : {true, false}) {
    TestCluster cluster(1, [](size_t, Config& c) { c.quota_bytes = 2000; });
    cluster.form();
    Status status;
    for (int i = 1; i < 100 && status.is_ok(); ++i) {
      const state::AuthChange add{.kind = state::AuthChange::Kind::kRoleAdd, .name = std::to_string(i)};
      status = leases ? execute(cluster, mvcc::LeaseGrantRequest{i, 600})
                      : status_of(cluster, [&](Node& node, auto done) { node.users().change({}, add, done); });
    }
    EXPECT_EQ(status, state::err_no_space());
  }
}

}  // namespace
}  // namespace fairlead::node
