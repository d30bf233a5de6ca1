#include "server/node/v2_store.h"

#include <gtest/gtest.h>

#include <array>
#include <set>

#include "server/node/cluster_for_test.h"

namespace fairlead::node {
namespace {

namespace v2 = state::v2;
using io::kSecond;

v2::Command set_of(std::string_view path, std::optional<int64_t> ttl_ns = std::nullopt) {
  v2::Command command;
  command.path = path;
  command.value = "v";
  command.ttl_ns = ttl_ns;
  return command;
}

// The error's cause; empty if there is none.
std::string write(TestCluster& cluster, size_t member, const v2::Command& command) {
  std::optional<std::string> cause;
  cluster.in_turn(member, [&](Node& node) {
    node.v2().write(command, [&](const v2::Outcome& outcome) { cause = outcome.error.cause; });
  });
  EXPECT_TRUE(cluster.wait([&] { return cause.has_value(); }));
  return cause.value_or("no answer");
}

const v2::Tree& tree(TestCluster& cluster, size_t member) { return cluster.node(member).state().v2(); }

TEST(V2Store, WritesAreRejectedUntilAllMembersSupportThem) {
  std::array<uint32_t, 3> known = {state::kLevelV2, state::kLevelV2, state::kLevelReplace};
  TestCluster cluster(3, [&](size_t member, Config& config) { config.feature_level = known.at(member); });
  cluster.form();
  EXPECT_TRUE(write(cluster, 0, set_of("/1/k")).starts_with("v2 writes need feature level 3, and the cluster is at 2"));

  size_t refused = 0;
  cluster.in_turn(0, [&](Node& node) {
    for (size_t i = 0; i < kV2WritesHeldMax + 3; ++i) node.v2().write(set_of("/1/k"), [&](auto&) { ++refused; });
  });
  cluster.run_for(kSecond);
  EXPECT_EQ(refused, 3U) << "the others are held";
  ASSERT_TRUE(cluster.wait([&] { return refused == kV2WritesHeldMax + 3; }));
  EXPECT_EQ(tree(cluster, 0).nodes(), 0U);

  ASSERT_TRUE(cluster.make_leader(0));
  cluster.kill(2);
  known[2] = state::kLevelV2;
  cluster.start(2);
  EXPECT_EQ(write(cluster, 0, set_of("/1/k")), "") << "it was held until the level rose";
}

TEST(V2Store, TheLeaderStampsWhatAFollowerForwards) {
  TestCluster cluster(3);
  cluster.form();
  ASSERT_TRUE(cluster.make_leader(0));
  cluster.disturb(0, [&](raft::Message message, const peer::MessageTap::Deliver& deliver) {
    if (auto* forwarded = std::get_if<raft::Propose>(&message.body))
      stamp_v2_commands(*forwarded, v2_time(*cluster.io(1).loop) + 3600 * kSecond);  // a clock that is an hour ahead
    deliver(std::move(message));
  });
  ASSERT_EQ(write(cluster, 1, set_of("/1/k", 5 * kSecond)), "");
  cluster.run_for(4 * kSecond);
  EXPECT_TRUE(tree(cluster, 1).find("/1/k"));
  cluster.run_for(2 * kSecond);
  EXPECT_FALSE(tree(cluster, 1).find("/1/k"));
}

TEST(V2Store, TreeAndHistorySurviveARestartAndExpireUnderTheNextLeader) {
  TestCluster cluster(3);
  cluster.form();
  ASSERT_EQ(write(cluster, 0, set_of("/1/d/stays")), "");
  ASSERT_EQ(write(cluster, 0, set_of("/1/d/goes", 60 * kSecond)), "");
  cluster.run_for(kSecond);
  for (size_t m = 0; m < 3; ++m) cluster.in_turn(m, [](Node& node) { node.checkpointer().request(); });
  cluster.run_for(kSecond);
  for (size_t m = 0; m < 3; ++m) cluster.kill(m);
  cluster.form();
  EXPECT_EQ(tree(cluster, 2).find_event("/1/d", true, 3)->node.path, "/1/d/goes");
  ASSERT_TRUE(cluster.wait([&] { return tree(cluster, 2).nodes() == 2; }, 70 * kSecond));
  EXPECT_TRUE(tree(cluster, 2).find("/1/d/stays"));
}

TEST(V2Store, NoSpaceStopsWhatAddsAndNotDeletesOrRefreshes) {
  TestCluster cluster(1);
  cluster.form();
  ASSERT_EQ(write(cluster, 0, set_of("/1/k")), "");
  cluster.in_turn(0, [](Node& node) {
    node.alarm_changes().change(state::AlarmAction::kActivate, {node.member_id(), state::AlarmType::kNoSpace},
                                [](const Status&, const std::vector<state::Alarm>&) {});
  });
  v2::Command command = set_of("/1/k", 10 * kSecond);
  EXPECT_EQ(write(cluster, 0, command), state::err_no_space().message());
  command.refresh = true;
  EXPECT_EQ(write(cluster, 0, command), "");
  command.method = v2::Method::kDelete;
  EXPECT_EQ(write(cluster, 0, command), "");
}

TEST(V2Store, AMemberWithAnotherTreeIsFoundByThePeriodicCheck) {
  TestCluster cluster(3, [](size_t, Config& config) { config.corrupt_check_interval = 2 * kSecond; });
  cluster.form();
  ASSERT_TRUE(cluster.make_leader(0));
  ASSERT_EQ(write(cluster, 0, set_of("/1/k")), "");
  cluster.run_for(10 * kSecond);
  EXPECT_TRUE(cluster.node(0).state().alarms().all().empty());
  // A command that only this member applies, at the place of an entry that changed nothing.
  cluster.in_turn(1, [](Node& node) {
    v2::Outcome outcome;
    const_cast<v2::Tree&>(node.state().v2()).apply(set_of("/1/other"), node.applied(), outcome);
  });
  const std::set<state::Alarm> want = {{cluster.node(1).member_id(), state::AlarmType::kCorrupt}};
  EXPECT_TRUE(cluster.wait([&] { return cluster.node(0).state().alarms().all() == want; }));
}

}  // namespace
}  // namespace fairlead::node
