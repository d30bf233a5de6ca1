// Tests what a member does on a data directory that was imported from etcd.
#include <gtest/gtest.h>

#include <array>

#include "server/node/cluster_for_test.h"

namespace fairlead::node {
namespace {

// A cluster whose members have run before, and are stopped. They restart as if their directories were just imported.
class ImportedCluster : public testing::Test {
 protected:
  static constexpr size_t kSize = 5;
  static constexpr int64_t kLease = 7;

  ImportedCluster() {
    cluster.form();
    cluster.in_turn(cluster.wait_for_leader(), [](Node& node) {
      node.lessor().grant(kLease, 60, [](const Status&, const mvcc::ApplyResult*) {});
    });
    cluster.run_for(io::kSecond);
    for (size_t member = 0; member < kSize; ++member) cluster.kill(member);
    imported = true;
  }

  void configure(size_t member, Config& config) {
    if (!imported) return;
    config.import.move_etcd_files = [this, member] {
      ++moves[member];
      return move_status;
    };
    config.import.is_recent = config.import.ends_hash_check = true;
    config.import.on_hashes_equal = [this] { ++hashes_equal; };
    config.corrupt_check_interval = io::kSecond;
  }

  void start_first(size_t count) {
    for (size_t member = 0; member < count; ++member)
      if (!cluster.running(member)) cluster.start(member);
    cluster.run_for(10 * io::kSecond);
  }

  bool imported = false;
  Status move_status;
  std::array<int, kSize> moves{};
  int hashes_equal = 0;
  TestCluster cluster{kSize, [this](size_t member, Config& config) { configure(member, config); }};
};

TEST_F(ImportedCluster, OnlyAMajorityMovesEtcdsFiles) {
  start_first(2);
  EXPECT_EQ(moves, (std::array{0, 0, 0, 0, 0}));
  start_first(3);
  EXPECT_EQ(moves, (std::array{1, 1, 1, 0, 0}));
  start_first(5);
  EXPECT_EQ(moves, (std::array{1, 1, 1, 1, 1}));
}

TEST_F(ImportedCluster, AMemberThatCannotMoveThemDoesNotVote) {
  start_first(1);
  const Term term = cluster.node(0).raft().term();
  move_status = unavailable("the disk is full");
  start_first(3);
  EXPECT_NE((cluster.fatal(0) + cluster.fatal(1) + cluster.fatal(2)).find("the disk is full"), std::string::npos);
  for (size_t member = 0; member < 3; ++member) {
    if (!cluster.running(member)) continue;
    EXPECT_EQ(cluster.node(member).raft().term(), term);
  }
}

TEST_F(ImportedCluster, HashesAreComparedUntilEveryMemberHasAnswered) {
  start_first(4);
  EXPECT_EQ(hashes_equal, 0);
  start_first(5);
  EXPECT_EQ(hashes_equal, 1);
  const Node& leader = cluster.node(cluster.wait_for_leader());
  const uint64_t checks = leader.stats().hash_checks;
  cluster.run_for(10 * io::kSecond);
  EXPECT_EQ(leader.stats().hash_checks, checks);
}

TEST_F(ImportedCluster, TheFirstLeaderExtendsLeasesByTwoElectionTimeouts) {
  for (size_t member = 0; member < 3; ++member) cluster.start(member);
  const size_t leader = cluster.wait_for_leader();
  int64_t ttl = 0;
  cluster.run_for(200 * io::kMillisecond);
  cluster.in_turn(leader, [&](Node& node) {
    node.lessor().time_to_live(kLease, false, [&](const Status&, const LeaseTimeToLive* lease) { ttl = lease->ttl; });
  });
  ASSERT_TRUE(cluster.wait([&] { return ttl != 0; }));
  EXPECT_EQ(ttl, 61);  // rounded down
}

}  // namespace
}  // namespace fairlead::node
