// Tests failover with three and five members at the default timeouts. All times are simulated.
#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <string>
#include <vector>

#include "server/node/cluster_for_test.h"

namespace fairlead::node {
namespace {

class FailoverTest : public testing::TestWithParam<size_t> {
 protected:
  static constexpr int64_t kLease = 7;

  void SetUp() override {
    cluster.form();
    cluster.in_turn(0, [this](Node& node) { node.lessor().grant(kLease, 3600, expect_ok()); });
    recover();
  }

  struct ExpectOk {
    size_t* pending;
    void operator()(const Status& status, const auto&...) const {
      EXPECT_TRUE(status.is_ok()) << status.to_string();
      --*pending;
    }
  };
  ExpectOk expect_ok() { return {&++pending}; }

  void recover() {
    cluster.world().heal_all_links();
    for (size_t m = 0; m < cluster.size(); ++m)
      if (!cluster.world().running(cluster.host(m))) cluster.start(m);
    cluster.run_for(rest);
    leader = cluster.wait_for_leader();
    followers.clear();
    for (size_t m = 0; m < cluster.size(); ++m)
      if (m != leader) followers.push_back(m);
    std::sort(followers.begin(), followers.end(),
              [this](size_t a, size_t b) { return cluster.node(a).member_id() < cluster.node(b).member_id(); });
  }

  // Injects the fault repeatedly, each time at a later stage of the requests in flight.
  void expect_fast_failovers(const std::function<void()>& fault, io::Nanos median_max = 50 * io::kMillisecond,
                             int rounds = 15) {
    std::vector<io::Nanos> gaps;
    for (int round = 0; round < rounds; ++round) {
      Node& node = cluster.node(followers.back());
      const int64_t revision = node.keyspace().revision();
      const Term term = node.raft().term();
      cluster.world().post(cluster.host(followers.back()), [&] {
        const std::string value(round % 2 == 0 ? 10 : 20'000, 'v');
        mvcc::PutRequest put;
        put.key = "key";
        put.value = value;
        node.propose(put, expect_ok());
        node.barrier().wait(expect_ok());
        node.lessor().keep_alive(kLease, expect_ok());
        node.lessor().time_to_live(kLease, true, expect_ok());
      });
      cluster.run_for((round + 1) * 100 * io::kMicrosecond);
      fault();
      const io::Nanos began = cluster.world().now();
      while (node.state().applied_term() == term || node.keyspace().revision() == revision) {
        ASSERT_TRUE(node.has_leader()) << "calls that require a leader would fail";
        ASSERT_LT(cluster.world().now() - began, 800 * io::kMillisecond) << "round " << round;
        cluster.run_for(100 * io::kMicrosecond);
      }
      gaps.push_back(cluster.world().now() - began);
      recover();
      ASSERT_EQ(pending, 0U);
      ASSERT_EQ(node.keyspace().revision(), revision + 1);
    }
    std::sort(gaps.begin(), gaps.end());
    EXPECT_LT(gaps[gaps.size() / 2], median_max);
  }

  io::Nanos rest = 4 * io::kSecond;  // After it, the rate limit allows two more elections.
  size_t pending = 0;
  size_t leader = 0;
  std::vector<size_t> followers;  // in the order in which they campaign
  TestCluster cluster{GetParam()};
};

TEST_P(FailoverTest, LeadersAreKilledRepeatedly) {
  expect_fast_failovers([this] { cluster.kill(leader); });
}

TEST_P(FailoverTest, TheLeadersMachineIsLost) {
  expect_fast_failovers([this] { cluster.world().end_process(cluster.host(leader), io::sim::End::kPowerCut); },
                        250 * io::kMillisecond);
}

TEST_P(FailoverTest, TheLeaderIsCutOff) {
  rest = peer::kOutageMemory + 4 * io::kSecond;
  expect_fast_failovers([this] { cluster.isolate(leader, true); }, 250 * io::kMillisecond, 3);
}

TEST_P(FailoverTest, OnlyTheFirstOfManyShortOutagesCausesAnElection) {
  const Term term = cluster.node(leader).raft().term();
  for (int round = 0; round < 10; ++round) {
    cluster.isolate(leader, true);
    cluster.run_for(400 * io::kMillisecond);
    recover();
  }
  EXPECT_EQ(cluster.node(leader).raft().term(), term + 1);
  EXPECT_GE(cluster.node(followers[0]).transport().suspicion_threshold(), 800 * io::kMillisecond);
  expect_fast_failovers([this] { cluster.kill(leader); });
}

TEST_P(FailoverTest, AHeartbeatWithdrawsTheSuspicionOfAMinority) {
  Node& node = cluster.node(followers[0]);
  const Term term = node.raft().term();
  for (size_t i = 0; i < cluster.size() / 2; ++i) cluster.isolate(followers[i], true);
  cluster.run_for(400 * io::kMillisecond);
  EXPECT_EQ(node.raft().failover().stats().started, 1U);
  cluster.world().heal_all_links();
  cluster.run_for(400 * io::kMillisecond);
  EXPECT_FALSE(node.raft().failover().active());
  EXPECT_EQ(node.raft().leader(), cluster.node(leader).member_id());
  EXPECT_EQ(node.raft().term(), term);
}

TEST_P(FailoverTest, TheLeaderRestartsAtOnce) {
  expect_fast_failovers([this] {
    cluster.kill(leader);
    cluster.start(leader);
  });
}

TEST_P(FailoverTest, TheFirstCandidateIsBehind) {
  expect_fast_failovers([this] {
    cluster.disturb(followers[0], [](const raft::Message&, const peer::MessageTap::Deliver&) {});
    cluster.in_turn(leader, [](Node& node) { node.proposals().probe_write([](const Status&) {}); });
    cluster.disturb(followers[0], nullptr);
    cluster.kill(leader);
  });
}

TEST_P(FailoverTest, TheLargestMinorityFails) {
  expect_fast_failovers([this] {
    cluster.kill(leader);
    cluster.run_for(cluster.world().prng().between(0, 2000) * io::kMicrosecond);
    if (cluster.size() == 5) cluster.kill(followers[0]);
  });
}

TEST_P(FailoverTest, ResetsAtAMinorityChangeNothing) {
  const Node& node = cluster.node(followers[0]);
  const Term term = node.raft().term();
  const uint64_t changes = node.stats().leader_changes_seen;
  for (size_t i = 0; i < cluster.size() / 2; ++i)
    cluster.world().reject_connections(cluster.host(followers[i]), cluster.host(leader));
  cluster.run_for(500 * io::kMillisecond);
  EXPECT_EQ(node.status().leader, cluster.node(leader).member_id());
  cluster.run_for(1600 * io::kMillisecond);
  EXPECT_FALSE(node.has_leader());
  recover();
  EXPECT_EQ(node.raft().term(), term);
  EXPECT_EQ(node.stats().leader_changes_seen, changes);
  EXPECT_EQ(node.raft().failover().stats().started, 1U);
  EXPECT_EQ(node.raft().failover().stats().elections, 0U);
}

INSTANTIATE_TEST_SUITE_P(Members, FailoverTest, testing::Values(size_t{3}, size_t{5}));

TEST(SilentFailure, ConnectionTimeoutsDoNotShortenALongElectionTimeout) {
  TestCluster cluster(3, [](size_t, Config& c) { c.election_timeout = 20 * io::kSecond; });
  cluster.form();
  const size_t leader = cluster.wait_for_leader();
  cluster.world().pause(cluster.host(leader), 15 * io::kSecond);
  cluster.run_for(14 * io::kSecond);
  for (size_t m = 0; m < 3; ++m) EXPECT_EQ(cluster.node(m).raft().failover().stats().started, 0U);
}

}  // namespace
}  // namespace fairlead::node
