#include <gtest/gtest.h>

#include <optional>
#include <string>

#include "server/node/cluster_for_test.h"

namespace fairlead::node {
namespace {

// Member 2 has one key of its own, and is held just before it builds the index of the leader's snapshot.
struct SnapshotInstallTest : ::testing::Test {
  void SetUp() override {
    cluster.form();
    ASSERT_TRUE(cluster.make_leader(0));
    ASSERT_EQ(cluster.put(2, "key", "old"), Status());
    prepare();
    cluster.run_for(2 * io::kSecond);  // the first checkpoints are written
    cluster.isolate(2, true);
    for (size_t m : {0, 1}) cluster.world().reset_connections(cluster.host(m), cluster.host(2));
    ASSERT_EQ(propose(mvcc::PutRequest{"key", "new"}), Status());
    while (cluster.node(0).log().first_index() <= follower().raft().last_index() + 1)
      ASSERT_EQ(propose(mvcc::PutRequest{"filler", std::string(20000, 'x')}), Status());
    cluster.workers(2).hold_next();
    cluster.isolate(2, false);
    while (true) {
      ASSERT_TRUE(cluster.wait([&] { return cluster.workers(2).holding(); }));
      if (follower().store().state().applied > follower().applied()) return;
      cluster.workers(2).let_go();
      cluster.workers(2).hold_next();
    }
  }
  virtual void prepare() {}
  Node& follower() { return cluster.node(2); }
  Status propose(const mvcc::Command& command) {
    std::optional<Status> got;
    cluster.in_turn(0, [&](Node& node) {
      node.propose(state::Caller::cluster(), command, [&](const Status& s, const mvcc::ApplyResult*) { got = s; });
    });
    return cluster.wait([&] { return got.has_value(); }) ? *got : internal_error("no answer");
  }

  TestCluster cluster{3, [](size_t, Config& c) {
                        c.checkpoint_log_bytes = 64 << 10;
                        c.log_keep_bytes = 0;
                        c.recent_entries_bytes = 1 << 10;
                      }};
};

TEST_F(SnapshotInstallTest, TheOldIndexGoesFirstAndStatusStays) {
  EXPECT_EQ(follower().keyspace().count("a", "z"), 0u);
  EXPECT_EQ(follower().keyspace().stats().keys, 1u);
  EXPECT_EQ(follower().status().revision, 2);
}

TEST_F(SnapshotInstallTest, AReadWaitsForTheNewIndex) {
  std::optional<std::string> value;
  cluster.in_turn(2, [&](Node& node) {
    mvcc::RangeRequest request;
    request.key = "key";
    request.serializable = true;
    node.reads().range(Bytes(), request, [&](const Status& status, const mvcc::RangeResult* result) {
      value = status.is_ok() ? result->kvs.items.at(0).value : status.message();
    });
  });
  cluster.run_for(io::kSecond);
  EXPECT_FALSE(value);
  cluster.workers(2).let_go();
  ASSERT_TRUE(cluster.wait([&] { return value.has_value(); }));
  EXPECT_EQ(value, "new");
}

struct SnapshotInstallWithAuthTest : SnapshotInstallTest {
  static constexpr int64_t kLease = 7;
  void prepare() override {
    mvcc::LeaseGrantRequest grant;
    grant.id = kLease;
    grant.ttl = 600;
    ASSERT_EQ(propose(grant), Status());
    using Kind = state::AuthChange::Kind;
    for (Kind kind : {Kind::kUserAdd, Kind::kUserGrant, Kind::kEnable}) {
      state::AuthChange change;
      change.kind = kind;
      change.name = change.role = "root";
      cluster.in_turn(0, [&](Node& node) {
        node.users().change({}, change, [](const Status& status, Index) { EXPECT_EQ(status, Status()); });
      });
      cluster.run_for(io::kSecond);
    }
  }
};

TEST_F(SnapshotInstallWithAuthTest, AnAdminRenewsALeaseMeanwhile) {
  ASSERT_TRUE(follower().state().auth().enabled());
  const state::Caller root{"root", follower().state().auth().revision(), state::Caller::Kind::kSimpleToken};
  int64_t renewed = 0;
  cluster.in_turn(2, [&](Node& node) {
    node.lessor().keep_alive(root, kLease, [&](const Status&, int64_t ttl) { renewed = ttl; });
  });
  cluster.run_for(io::kSecond);
  EXPECT_EQ(renewed, 600);
}

}  // namespace
}  // namespace fairlead::node
