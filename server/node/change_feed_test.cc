// Tests the limits on what a member keeps for replicators. server/sim tests the content of the stream.
#include <gtest/gtest.h>

#include "server/mvcc/errors.h"
#include "server/node/cluster_for_test.h"

namespace fairlead::node {
namespace {

struct ChangeFeedLimits : ::testing::Test {
  void SetUp() override { cluster.form(); }
  Node& node() { return cluster.node(0); }
  Result<ChangeFeed::Changes> read(uint64_t reader, int64_t revision, Index since = {}) {
    std::optional<Result<ChangeFeed::Changes>> result;
    cluster.in_turn(0, [&](Node& n) {
      n.changes().read({.reader = reader, .from = {revision, 0}, .metadata_since = since, .bytes = 1},
                       [&](Result<ChangeFeed::Changes> changes) { result = std::move(changes); });
    });
    cluster.wait([&] { return result.has_value(); });
    return result.value_or(unavailable("timed out"));
  }
  void overwrite_and_compact(int count) {
    for (int i = 0; i < count; ++i) ASSERT_EQ(cluster.put(0, "key", std::string(1000, 'x')), Status());
    cluster.in_turn(0, [](Node& n) { n.propose(mvcc::CompactRequest{n.keyspace().revision()}, [](auto, auto) {}); });
    cluster.run_for(3 * io::kSecond);
  }

  TestCluster cluster{1, [](size_t, Config& config) {
                        config.quota_bytes = 100'000;
                        config.memory_bytes = 128 << 20;
                      }};
};

TEST_F(ChangeFeedLimits, CompactedHistoryIsKeptUntilTheReaderIsIdle) {
  ASSERT_TRUE(read(1, 2).is_ok());
  overwrite_and_compact(5);
  EXPECT_EQ(read(2, 2).status(), mvcc::err_compacted());
  EXPECT_EQ(read(1, 2)->next, (mvcc::Position{3, 0}));
  cluster.run_for(kChangeReaderIdleMax + io::kSecond);
  EXPECT_EQ(node().changes().readers(), 0u);
  EXPECT_EQ(node().keyspace().stats().revisions, 1u);
}

TEST_F(ChangeFeedLimits, ASlowReaderLosesItsHistoryNearTheQuota) {
  ASSERT_TRUE(read(1, 2).is_ok());
  overwrite_and_compact(85);
  EXPECT_EQ(read(1, 2).status(), mvcc::err_compacted());
  EXPECT_EQ(node().keyspace().stats().revisions, 1u);
}

TEST_F(ChangeFeedLimits, ReadersAreLimited) {
  for (uint64_t reader = 1; reader <= kChangeReadersMax; ++reader) ASSERT_TRUE(read(reader, 2).is_ok());
  EXPECT_EQ(read(kChangeReadersMax + 1, 2).status(), err_too_many_requests());
}

TEST_F(ChangeFeedLimits, AFullJournalRequiresAFullCopyOfTheMetadata) {
  cluster.run_for(io::kSecond);
  const Index since = node().applied();
  EXPECT_TRUE(read(1, 2, since)->metadata);
  const std::string path = "/1/" + std::string(10'000, 'p');
  for (int i = 0; i < 150; ++i) {
    cluster.in_turn(0, [&](Node& n) { n.v2().write({.path = path}, [](const auto&) {}); });
    cluster.run_for(50 * io::kMillisecond);
  }
  EXPECT_LE(node().changes().journal_bytes(), 1u << 20);
  EXPECT_FALSE(read(1, 2, since)->metadata);
  EXPECT_TRUE(read(1, 2, node().applied() - 1)->metadata);
}

}  // namespace
}  // namespace fairlead::node
