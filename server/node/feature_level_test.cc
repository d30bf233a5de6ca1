#include "server/state/feature_level.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <array>

#include "server/node/cluster_for_test.h"

namespace fairlead::node {
namespace {

auto count_log_lines(TestCluster& cluster, std::string_view text) {
  return std::ranges::count_if(cluster.world().log_lines(),
                               [text](const std::string& line) { return line.find(text) != std::string::npos; });
}

// A cluster in which each member's release can be changed between starts.
struct Releases {
  std::array<uint32_t, 3> known;
  TestCluster cluster{3, [this](size_t m, Config& c) { c.feature_level = known[m]; }};

  bool all_at(uint32_t level) {
    return cluster.wait([&] {
      for (size_t m = 0; m < 3; ++m)
        if (!cluster.running(m) || cluster.node(m).state().feature_level() != level) return false;
      return true;
    });
  }
  void replace(size_t member, uint32_t program) {
    cluster.kill(member);
    known[member] = program;
    cluster.start(member);
    ASSERT_TRUE(cluster.wait([&] { return cluster.running(member) && cluster.node(member).ready(); }));
  }
  Status open(size_t member) {
    Status status;
    io::World world = cluster.world().start_process(cluster.host(member));
    bool ran = false;
    cluster.world().post(cluster.host(member), [&] {
      Config config;
      config.data_dir = cluster.data_dir(member);
      config.feature_level = known[member];
      status = Node::open(world, config).status();
      ran = true;
    });
    EXPECT_TRUE(cluster.wait([&] { return ran; }));
    return status;
  }
};

TEST(FeatureLevel, AnUpgradeOneByOneAndBackAndForth) {
  Releases r{{0, 0, 0}};
  r.cluster.form();
  ASSERT_TRUE(r.cluster.put(0, "a", "1").is_ok());
  r.replace(0, 1);
  r.replace(1, 1);
  r.cluster.run_for(10 * io::kSecond);
  EXPECT_TRUE(r.all_at(0)) << "one member runs the older release";
  r.replace(0, 0);  // downgrade
  r.replace(0, 1);
  ASSERT_TRUE(r.cluster.put(2, "b", "2").is_ok());
  r.cluster.world().set_log(io::LogLevel::kInfo, false);
  r.replace(2, 1);
  EXPECT_TRUE(r.all_at(1));
  EXPECT_EQ(count_log_lines(r.cluster, "can no longer be downgraded"), 3);
  EXPECT_EQ(r.cluster.get_local(2, "a"), "1");

  // The older release rejects the data directory with an explanation.
  ASSERT_TRUE(r.cluster.wait([&] { return r.cluster.node(2).store().state().feature_level == 1; }));
  r.cluster.kill(2);
  r.known[2] = 0;
  Status refused = r.open(2);
  EXPECT_EQ(refused.code(), Code::kFailedPrecondition);
  EXPECT_NE(refused.message().find("is at feature level 1"), std::string::npos) << refused.to_string();
}

TEST(FeatureLevel, ANewClusterBeginsAtTheNewest) {
  TestCluster cluster(1);
  cluster.form();
  EXPECT_TRUE(cluster.wait([&] { return cluster.node(0).state().feature_level() == state::kLevelNewest; }));
}

TEST(FeatureLevel, FirstStartLogsTheLeaderNameAndNoDowngradeNotice) {
  for (int size : {1, 3}) {
    TestCluster cluster(static_cast<size_t>(size));
    cluster.world().set_log(io::LogLevel::kInfo, false);
    cluster.form();
    ASSERT_TRUE(cluster.wait([&] { return count_log_lines(cluster, "raised the feature level") == size; }));
    EXPECT_EQ(count_log_lines(cluster, "downgrade"), 0);
    EXPECT_EQ(count_log_lines(cluster, R"("leader-name":"")"), 0);
    const std::string leader = cluster.node(cluster.wait_for_leader()).config().name;
    EXPECT_EQ(count_log_lines(cluster, R"("leader-name":")" + leader + '"'), size);
  }
}

// If a member starts on an older release after the level has risen, its peers reject it and keep serving.
TEST(FeatureLevel, AnOlderReleaseIsRejectedByItsPeers) {
  Releases r{{1, 1, 1}};
  r.cluster.form();
  ASSERT_TRUE(r.all_at(1));
  r.cluster.world().end_process(r.cluster.host(2), io::sim::End::kKill);
  r.known[2] = 0;
  Status opened = r.open(2);
  // Its manifest may predate the level change, in which case only the peers can reject it.
  if (opened.is_ok()) {
    r.cluster.kill(2);
    r.cluster.start(2);
    r.cluster.run_for(5 * io::kSecond);
    EXPECT_FALSE(r.cluster.node(0).transport().connected(r.cluster.node(2).member_id()));
  }
  EXPECT_TRUE(r.cluster.put(0, "a", "1").is_ok());
}

// The running process could not apply the level that a rejected process with the same member ID supports.
TEST(FeatureLevel, ARejectedProcessDoesNotRaiseTheLevel) {
  constexpr size_t kDuplicate = 3;
  for (size_t older = 0; older < 3; ++older) {
    TestCluster cluster(4, [&](size_t member, Config& config) {
      config.initial_cluster.erase("m4");
      if (member == older) config.feature_level = state::kLevelNewest - 1;
      if (member == kDuplicate) config.name = "m" + std::to_string(older + 1);
    });
    for (size_t member = 0; member < 3; ++member) cluster.start(member);
    cluster.run_for(10 * io::kSecond);
    ASSERT_TRUE(cluster.make_leader((older + 1) % 3));
    cluster.start(kDuplicate);
    cluster.run_for(10 * io::kSecond);
    ASSERT_TRUE(cluster.put(older, "a", "1").is_ok());
    EXPECT_EQ(cluster.node(older).state().feature_level(), state::kLevelNewest - 1);
  }
}

}  // namespace
}  // namespace fairlead::node
