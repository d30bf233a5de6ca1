// What a public snapshot holds while compaction is under way, and who gets which state. That real etcd takes it is
// e2e/interop/storage/snapshot_test.sh's.
#include "server/import/public_snapshot.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <optional>

#include "server/import/limit_list.h"
#include "server/node/cluster_for_test.h"

namespace fairlead::import {
namespace {

struct File {
  bolt::EtcdState state;
  std::map<std::string, std::string> keys;
  std::vector<std::string> buckets;
  uint64_t v2_hash = 0;
};

File file_of(const io::World& world, node::Node& node, storage::PinnedState pinned) {
  PublicSnapshot snapshot(*world.disk, node.store().dir(), std::move(pinned));
  for (bool ready = false; !ready;) {
    Result<bool> done = snapshot.prepare();
    EXPECT_TRUE(done.is_ok()) << done.status().to_string();
    ready = !done.is_ok() || *done;
  }
  std::string bytes;
  for (;;) {
    Result<Bytes> piece = snapshot.next();
    EXPECT_TRUE(piece.is_ok()) << piece.status().to_string();
    if (!piece.is_ok() || piece->empty()) break;
    bytes += piece->view();
  }
  EXPECT_EQ(bytes.size(), snapshot.size_bytes());
  EXPECT_EQ(snapshot.hash(), storage::sha256(bytes));
  File out;
  auto reader = bolt::Reader::open(bolt::memory_source(bytes));
  EXPECT_TRUE(reader.is_ok()) << reader.status().to_string();
  if (!reader.is_ok()) return out;
  Result<bolt::EtcdState> state = bolt::read_state(**reader);
  EXPECT_TRUE(state.is_ok()) << state.status().to_string();
  if (state.is_ok()) out.state = *state;
  out.buckets = (*reader)->buckets();
  const Result<std::optional<V2Records>> v2 = read_v2_bucket(**reader, out.state);
  EXPECT_TRUE(v2.is_ok()) << v2.status().to_string();
  if (v2.is_ok() && *v2) out.v2_hash = (*v2)->tree().hash();
  EXPECT_TRUE((*reader)
                  ->for_each(bolt::kKeyBucket,
                             [&](std::string_view key, std::string_view value) -> Status {
                               out.keys.emplace(key, value);
                               return {};
                             })
                  .is_ok());
  return out;
}

class PublicSnapshotTest : public ::testing::Test {
 protected:
  void SetUp() override { cluster.form(); }

  void put_all(const std::string& value) {  // many keys, a hundred a revision
    for (int i = 0; i < kKeys; i += 100) {
      bool done = false;
      std::vector<std::string> names;
      for (int j = 0; j < 100; ++j) names.push_back("key" + std::to_string(100000 + i + j));
      mvcc::TxnRequest txn;
      for (const std::string& name : names) {
        mvcc::PutRequest put;
        put.key = name;
        put.value = value;
        txn.success.push_back({put});
      }
      cluster.in_turn(0, [&](node::Node& n) {
        n.propose(mvcc::Command(txn), [&](const Status& s, const mvcc::ApplyResult*) {
          EXPECT_TRUE(s.is_ok());
          done = true;
        });
      });
      ASSERT_TRUE(cluster.wait([&] { return done; }));
    }
  }
  void write_v2(state::v2::Method method, const std::string& path) {
    bool done = false;
    state::v2::Command command;
    command.method = method;
    command.path = path;
    cluster.in_turn(0, [&](node::Node& n) {
      n.v2().write(command, [&](const state::v2::Outcome& outcome) { done = !outcome.error; });
    });
    ASSERT_TRUE(cluster.wait([&] { return done; }));
  }
  storage::PinnedState pin() {
    std::optional<storage::PinnedState> out;
    cluster.in_turn(0, [&](node::Node& n) {
      n.checkpointer().pin_applied([&](Result<storage::PinnedState> pinned) {
        ASSERT_TRUE(pinned.is_ok());
        out = *pinned;
      });
    });
    EXPECT_TRUE(cluster.wait([&] { return out.has_value(); }));
    return *out;
  }

  static constexpr int kKeys = 12'000;
  node::TestCluster cluster{1};
};

// Compaction takes many turns; a snapshot in between holds what it will have left, no more and no less.
TEST_F(PublicSnapshotTest, HoldsNoRevisionThatCompactionHasMadeUnreadable) {
  put_all("one");
  put_all("two");
  int64_t revision = cluster.node(0).keyspace().revision();
  std::optional<storage::PinnedState> early;
  cluster.in_turn(0, [&](node::Node& n) {
    n.propose(mvcc::CompactRequest{revision, false}, [&](const Status& s, const mvcc::ApplyResult*) {
      ASSERT_TRUE(s.is_ok());
      n.checkpointer().pin_applied([&](Result<storage::PinnedState> pinned) {
        ASSERT_TRUE(pinned.is_ok());
        early = *pinned;
      });
    });
  });
  ASSERT_TRUE(cluster.wait([&] { return early.has_value(); }));
  EXPECT_FALSE(early->compacted) << "compaction was through at once: the test proves nothing";
  ASSERT_TRUE(cluster.wait([&] { return !cluster.node(0).keyspace().compaction_pending(); }));
  ASSERT_TRUE(cluster.put(0, "more", "1").is_ok());
  storage::PinnedState late = pin();
  EXPECT_TRUE(late.compacted);

  File first = file_of(cluster.io(0), cluster.node(0), *early);
  File second = file_of(cluster.io(0), cluster.node(0), late);
  EXPECT_EQ(first.keys.size(), static_cast<size_t>(kKeys));
  EXPECT_EQ(first.state.compact_revision, revision);
  ASSERT_EQ(second.keys.size(), first.keys.size() + 1);
  second.keys.erase(std::prev(second.keys.end()));
  EXPECT_EQ(first.keys, second.keys);
}

// The state is that of the call: what was acknowledged before is in it.
TEST_F(PublicSnapshotTest, HoldsAllThatWasAcknowledged) {
  for (int i = 0; i < 5; ++i) {
    ASSERT_TRUE(cluster.put(0, "k" + std::to_string(i), "v").is_ok());
    File file = file_of(cluster.io(0), cluster.node(0), pin());
    EXPECT_EQ(file.keys.size(), static_cast<size_t>(i + 1));
    EXPECT_EQ(file.state.cluster_version, "3.7.0");
    EXPECT_EQ(file.state.storage_version, "3.7.0");
    ASSERT_EQ(file.state.members.size(), 1u);
    EXPECT_EQ(file.state.members[0].id, cluster.node(0).member_id().value);
    EXPECT_EQ(file.state.voters, std::vector<uint64_t>{file.state.members[0].id});
  }
}

TEST_F(PublicSnapshotTest, ListsALimitWithTheCreateRevisionOfItsKey) {
  cluster.run_for(5 * io::kSecond);               // for the feature level
  ASSERT_TRUE(cluster.put(0, "k", "v").is_ok());  // 2
  mvcc::PutRequest put;
  put.key = "k";
  put.keep_versions = 5;
  bool done = false;
  cluster.in_turn(0, [&](node::Node& n) {
    n.propose(mvcc::Command(put), [&](const Status& s, const mvcc::ApplyResult*) { done = s.is_ok(); });
  });
  ASSERT_TRUE(cluster.wait([&] { return done; }));
  const File file = file_of(cluster.io(0), cluster.node(0), pin());
  const LimitList expected{{"k", ListedLimit{5, 2}}};
  EXPECT_EQ(*read_limit_list(file.state), expected);
}

TEST_F(PublicSnapshotTest, HasTheV2BucketOnlyWithATree) {
  const File plain = file_of(cluster.io(0), cluster.node(0), pin());
  EXPECT_EQ(std::ranges::count(plain.buckets, bolt::kV2Bucket), 0);
  EXPECT_EQ(plain.state.fairlead.at("format"), kFormatPlain);
  for (int i = 0; i < 10; ++i) write_v2(state::v2::Method::kPut, "/1/" + std::to_string(i) + std::string(65'000, 'k'));
  write_v2(state::v2::Method::kPut, "/1/gone");
  pin();
  write_v2(state::v2::Method::kDelete, "/1/gone");  // its record is in a segment by now
  const File file = file_of(cluster.io(0), cluster.node(0), pin());
  EXPECT_EQ(file.state.fairlead.at("format"), kFormatWithV2);
  EXPECT_EQ(file.v2_hash, cluster.node(0).state().v2().hash());
}

TEST_F(PublicSnapshotTest, TheV2BucketDoesNotDependOnItsWindow) {
  constexpr uint64_t kNodes = 20;
  for (uint64_t i = 0; i < kNodes; ++i) write_v2(state::v2::Method::kPost, "/1");
  const storage::PinReader reader(*cluster.io(0).disk, cluster.node(0).store().dir(), pin().pin);
  auto bytes_with = [&](size_t window_bytes) {
    V2BucketWriter bucket(2 * kNodes, window_bytes);  // and as many events
    auto pass = [&](bolt::Writer writer) {
      while (!*bucket.write_some(reader, writer, 100)) continue;
      return writer.finish();
    };
    std::string bytes;
    pass(bolt::Writer(pass(bolt::Writer()), &bytes));
    return bytes;
  };
  EXPECT_EQ(bytes_with(1), bytes_with(kV2WindowBytes));
  EXPECT_EQ(bytes_with(500), bytes_with(kV2WindowBytes));
}

TEST_F(PublicSnapshotTest, AsksForNoMoreThanItsLimit) {
  size_t refused = 0, served = 0;
  ASSERT_TRUE(cluster.put(0, "k", "v").is_ok());  // in no checkpoint yet
  cluster.in_turn(0, [&](node::Node& n) {
    for (size_t i = 0; i < node::kPinWaitsMax + 3; ++i)
      n.checkpointer().pin_applied([&](Result<storage::PinnedState> pinned) { ++(pinned.is_ok() ? served : refused); });
  });
  ASSERT_TRUE(cluster.wait([&] { return refused + served == node::kPinWaitsMax + 3; }));
  EXPECT_EQ(refused, 3u);
}

}  // namespace
}  // namespace fairlead::import
