#include "server/node/quotas.h"

#include <gtest/gtest.h>

#include <optional>
#include <string>
#include <vector>

#include "server/node/cluster_for_test.h"

namespace fairlead::node {
namespace {

class QuotasTest : public testing::Test {
 protected:
  void SetUp() override {
    cluster.form();
    leader = cluster.wait_for_leader();
  }
  void set_rules(const std::vector<QuotaRule>& rules) {
    cluster.in_turn(leader, [&](Node& node) { node.quotas().set_rules(rules); });
    cluster.run_for(io::kMillisecond);
  }
  // Proposes a write that stays pending until finish_write().
  void begin_write(const std::string& key) {
    cluster.isolate(leader, true);
    cluster.in_turn(leader, [&](Node& node) {
      node.propose(mvcc::PutRequest{.key = key, .value = value},
                   [this](const Status& status, const mvcc::ApplyResult*) { outcome = status; });
    });
  }
  void finish_write() {
    cluster.isolate(leader, false);
    ASSERT_TRUE(cluster.wait([&] { return outcome.has_value(); }));
    EXPECT_EQ(outcome, Status());
  }
  std::string prefixes() {
    std::string text;
    cluster.node(leader).quotas().for_each_prefix([&](const std::string& prefix, const auto& usage) {
      text += prefix + " reserves " + std::to_string(usage.reserved.bytes);
    });
    return text;
  }

  TestCluster cluster{3};
  size_t leader = 0;
  const std::string value = std::string(550, 'v');
  std::optional<Status> outcome;
};

TEST_F(QuotasTest, APendingWriteStillCountsAfterTheRulesHaveChanged) {
  set_rules({{.pattern = "*/", .bytes = 1000}, {.pattern = "a", .bytes = 1000}});
  begin_write("a/1");
  set_rules({{.pattern = "x/*/", .keys = 1}, {.pattern = "*/", .bytes = 1000}});
  EXPECT_EQ(cluster.put(leader, "a/2", value).reason(), kReasonPrefixQuota);
  finish_write();
  EXPECT_EQ(prefixes(), "a/ reserves 0");
}

TEST_F(QuotasTest, APendingWriteCompletesAfterItsQuotaWasRemoved) {
  set_rules({{.pattern = "*/", .bytes = 1000}});
  begin_write("a/1");
  set_rules({});
  finish_write();
}

TEST_F(QuotasTest, APutThatKeepsTheValueCountsThePendingOne) {
  set_rules({{.pattern = "a/", .bytes = 800}});
  ASSERT_EQ(cluster.put(leader, "a/1", ""), Status());
  ASSERT_EQ(cluster.put(leader, "a/2", ""), Status());
  begin_write("a/1");
  Status kept, other;
  cluster.in_turn(leader, [&](Node& node) {
    node.propose(mvcc::PutRequest{.key = "a/1", .ignore_value = true}, [&](const Status& s, const auto*) { kept = s; });
    node.propose(mvcc::PutRequest{.key = "a/2", .ignore_value = true},
                 [&](const Status& s, const auto*) { other = s; });
  });
  finish_write();
  cluster.run_for(io::kSecond);
  EXPECT_EQ(kept.reason(), kReasonPrefixQuota);
  EXPECT_EQ(other, Status());
}

TEST_F(QuotasTest, APendingUpdateOfADeletedKeyCountsAsANewKey) {
  set_rules({{.pattern = "a/", .keys = 1}});
  ASSERT_EQ(cluster.put(leader, "a/1", ""), Status());
  cluster.in_turn(leader, [&](Node& node) {
    node.propose(mvcc::DeleteRangeRequest{.key = "a/1"}, [&](const Status&, const auto*) {
      node.propose(mvcc::PutRequest{.key = "a/2"}, [&](const Status& s, const auto*) { outcome = s; });
    });
    node.propose(mvcc::PutRequest{.key = "a/1"}, [](const Status& s, const auto*) { EXPECT_EQ(s, Status()); });
  });
  ASSERT_TRUE(cluster.wait([&] { return outcome.has_value(); }));
  EXPECT_EQ(outcome->reason(), kReasonPrefixQuota);
}

TEST_F(QuotasTest, SteadyUpdatesDoNotOccupyThePlaceOfADeletedKey) {
  set_rules({{.pattern = "a/", .keys = 2}});
  for (const char* key : {"a/1", "a/2"}) ASSERT_EQ(cluster.put(leader, key, ""), Status());
  const ApplyDone update = [&](const Status& status, const mvcc::ApplyResult*) {
    if (status.is_ok()) cluster.node(leader).propose(mvcc::PutRequest{.key = "a/1"}, update);
  };
  cluster.in_turn(leader, [&](Node& node) {
    for (int i = 0; i < 3; ++i) update(Status(), nullptr);
    node.propose(mvcc::DeleteRangeRequest{.key = "a/2"}, [](const Status&, const auto*) {});
  });
  cluster.run_for(200 * io::kMillisecond);
  EXPECT_EQ(cluster.put(leader, "a/3", ""), Status());
}

TEST_F(QuotasTest, ARejectedWriteLeavesNoPrefixBehind) {
  set_rules({{.pattern = "*/", .bytes = 500}});
  EXPECT_EQ(cluster.put(leader, "a/1", value).reason(), kReasonPrefixQuota);
  EXPECT_EQ(prefixes(), "");
}

}  // namespace
}  // namespace fairlead::node
