#include "server/state/v2_tree.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "base/codec.h"
#include "server/mvcc/mix.h"

namespace fairlead::state::v2 {
namespace {

constexpr int64_t kSecond = 1'000'000'000, kNow = 1'800'000'000 * kSecond;

class V2Tree : public ::testing::Test {
 protected:
  void SetUp() override { ASSERT_TRUE(tree_.load(keyspace_).is_ok()); }

  static Command command(Method method, std::string_view path, std::string_view value = {}) {
    Command c;
    c.method = method;
    c.time = kNow;
    c.path = path;
    c.value = value;
    return c;
  }
  // Encodes, decodes and applies the command. Returns the action, such as "set", or an error, such as "100 /1/a".
  std::string run(const Command& c) {
    const std::string payload = encode_command(c);
    tree_.apply(decode_command(payload).value(), Index(++entries_), out_);
    if (!out_.error) return std::string(action_name(out_.action));
    return std::to_string(static_cast<int>(out_.error.code)) + " " + out_.error.cause;
  }
  std::string put(std::string_view path, std::string_view value = "v") {
    return run(command(Method::kPut, path, value));
  }
  std::string put_for(std::string_view path, int64_t seconds, bool dir = false) {
    Command c = command(Method::kPut, path);
    c.ttl_ns = seconds * kSecond;
    c.dir = dir;
    return run(c);
  }
  size_t expire_at(int64_t seconds) {
    Command c = command(Method::kExpire, {});
    c.time += seconds * kSecond;
    run(c);
    return out_.changes.size();
  }
  std::vector<std::string> children(std::string_view dir) const {
    std::vector<std::string> out;
    for (auto child = tree_.next_child(dir, {}); child; child = tree_.next_child(dir, child->path))
      out.emplace_back(child->path);
    return out;
  }

  mvcc::Keyspace keyspace_;
  Tree tree_;
  Outcome out_;
  uint64_t entries_ = 0;
};

TEST_F(V2Tree, ANodeOutlivesThePathThatFoundIt) {
  put("/1/a");
  for (const char* name : {"/1/a", "/1", "/2"}) {
    std::string path = name;
    const std::optional<Node> node = tree_.find(path);
    path[1] = 'x';
    EXPECT_EQ(node.value().path, name);
  }
}

TEST_F(V2Tree, ASetCreatesParentsAndReturnsThePreviousNode) {
  EXPECT_EQ(put("/1/a/b/c", "one"), "set");
  EXPECT_FALSE(out_.changes[0].event().previous);
  EXPECT_EQ(tree_.find("/1/a/b")->created_index, 2U);
  EXPECT_EQ(put("/1/a/b/c", "two"), "set");
  EXPECT_EQ(out_.changes[0].event().previous->value, "one");
  EXPECT_EQ(tree_.find("/1/a/b/c")->created_index, 3U);
  EXPECT_EQ(tree_.nodes(), 3U);
  EXPECT_EQ(keyspace_.revision(), 1) << "v3 does not see it";
  EXPECT_EQ(keyspace_.side().hash(), mvcc::SideTable().hash());
}

TEST_F(V2Tree, ErrorsNameTheirPlaceAndChangeNothing) {
  put("/1/d/f", "one");
  const uint64_t hash = tree_.hash();
  EXPECT_EQ(put("/1"), "107 /");
  EXPECT_EQ(put("/1/d"), "102 /1/d");
  EXPECT_EQ(put("/1/d/f/x/y"), "104 /1/d/f");
  EXPECT_EQ(run(command(Method::kDelete, "/1/d/x/y")), "100 /1/d/x");
  Command c = command(Method::kDelete, "/1/d");
  EXPECT_EQ(run(c), "102 /1/d");
  c.dir = true;
  EXPECT_EQ(run(c), "108 /1/d");
  c = command(Method::kPut, "/1/d/f");
  c.prev_value = "two";
  c.prev_index = 9;
  EXPECT_EQ(run(c), "101 [two != one] [9 != 2]");
  c.prev_exist = false;
  EXPECT_EQ(run(c), "105 /1/d/f");
  EXPECT_EQ(tree_.hash(), hash);
}

// '-' and '.' sort before '/', and '0' right after it.
TEST_F(V2Tree, ChildrenAreFoundBetweenOtherSubtrees) {
  for (const char* path : {"/1/a/x/y", "/1/a-b/x", "/1/a.c", "/1/a0", "/1/b", "/2/z"}) put(path);
  EXPECT_EQ(children("/1"), (std::vector<std::string>{"/1/a", "/1/a-b", "/1/a.c", "/1/a0", "/1/b"}));
  Command c = command(Method::kDelete, "/1/a");
  c.recursive = true;
  EXPECT_EQ(run(c), "delete");
  EXPECT_EQ(out_.changes[0].removed, (std::vector<std::string>{"/1/a/x", "/1/a/x/y"}));
  EXPECT_EQ(children("/1").size(), 4U);
}

TEST_F(V2Tree, InOrderKeysAreNamedByTheirIndex) {
  EXPECT_EQ(run(command(Method::kPost, "/1/queue", "job")), "create");
  EXPECT_EQ(children("/1/queue"), std::vector<std::string>{"/1/queue/00000000000000000002"});
}

TEST_F(V2Tree, ADirectoryIsRefreshedAndExpiresWithItsSubtree) {
  put_for("/1/d", 5, true);
  put_for("/1/d/f", 100);
  Command c = command(Method::kPut, "/1/d");
  c.prev_exist = c.refresh = true;
  c.ttl_ns = 10 * kSecond;
  EXPECT_EQ(run(c), "update");
  EXPECT_FALSE(tree_.find_event("/1/d", false, tree_.index())) << "no watcher sees a refresh";
  EXPECT_EQ(expire_at(9), 0U);
  EXPECT_EQ(expire_at(10), 1U);
  EXPECT_EQ(tree_.nodes(), 0U);
  EXPECT_EQ(tree_.bytes(), 0U);
  EXPECT_FALSE(tree_.next_expiration());
  EXPECT_EQ(tree_.find_event("/1/d/f", false, tree_.index())->action, Action::kExpire);
}

TEST_F(V2Tree, OneCommandExpiresABoundedNumber) {
  for (size_t i = 0; i <= kExpiriesPerCommandMax; ++i) put_for("/1/" + std::to_string(i), 1);
  EXPECT_EQ(expire_at(1), kExpiriesPerCommandMax);
  EXPECT_EQ(expire_at(1), 1U);
}

TEST_F(V2Tree, TheQuotaCountsNewDirectoriesAndPassesWhatDoesNotGrow) {
  Command c = command(Method::kPut, "/1/a/b", "xx");
  c.quota_bytes = 2 * kNodeOverheadBytes + 4 + 6 + 2 - 1;
  EXPECT_TRUE(run(c).starts_with("300 the v2 tree would exceed its quota"));
  EXPECT_EQ(tree_.nodes(), 0U);
  ++c.quota_bytes;
  EXPECT_EQ(run(c), "set");
  c.quota_bytes = 0;
  EXPECT_EQ(run(c), "set");
  c.value = "xxx";
  c.prev_exist = true;
  EXPECT_TRUE(run(c).starts_with("300"));
  c.method = Method::kDelete;
  EXPECT_EQ(run(c), "delete");
}

TEST_F(V2Tree, HistoryIsBoundedInEventsAndBytes) {
  for (size_t i = 0; i < kHistoryEventsMax; ++i) put("/1/k");
  EXPECT_EQ(tree_.history().start_index(), kFirstIndex);
  put("/1/k");
  EXPECT_EQ(tree_.history().start_index(), 3U);
  const std::string large(1 << 20, 'x');
  for (int i = 0; i < 20; ++i) put("/1/k", large);
  EXPECT_LE(tree_.history().bytes(), kHistoryBytesMax);
  EXPECT_EQ(tree_.history().size(), 15U) << "each holds the value and the one before";
  EXPECT_EQ(keyspace_.side().size(), 16U);
}

TEST_F(V2Tree, LoadingGivesWhatApplyingGave) {
  for (uint64_t step = 0; step < 5000; ++step) {
    uint64_t random = mvcc::mix(1, step);
    auto draw = [&random](uint64_t below) { return std::exchange(random, random / below) % below; };
    std::string path = "/1";
    for (uint64_t depth = 1 + draw(3); depth > 0; --depth) path += "/" + std::to_string(draw(3));
    const char* value = draw(2) == 0 ? "" : "value";
    Command c = command(static_cast<Method>(1 + draw(4)), path, value);
    c.time += static_cast<int64_t>(step) * kSecond;
    c.dir = draw(4) == 0;
    c.recursive = draw(4) == 0;
    c.refresh = draw(8) == 0;
    if (draw(3) == 0) c.ttl_ns = static_cast<int64_t>(draw(50)) * kSecond;
    if (draw(3) == 0) c.prev_exist = draw(2) == 0;
    run(c);
    if (step % 50 != 0) continue;
    Tree loaded;
    ASSERT_TRUE(loaded.load(keyspace_).is_ok());
    ASSERT_EQ(loaded.hash(), tree_.hash());
    ASSERT_EQ(loaded.bytes(), tree_.bytes());
    ASSERT_EQ(loaded.next_expiration(), tree_.next_expiration());
    ASSERT_EQ(loaded.history().start_index(), tree_.history().start_index());
    ASSERT_EQ(loaded.history().bytes(), tree_.history().bytes());
  }
  EXPECT_GT(tree_.index(), kHistoryEventsMax);
}

TEST_F(V2Tree, AnImportedIndexContinuesWithoutHistory) {
  std::string payload;
  put_varint(payload, 77);
  keyspace_.side().set(mvcc::SideKind::kV2Event, kIndexRecordId, payload, {});
  ASSERT_TRUE(tree_.load(keyspace_).is_ok());
  EXPECT_EQ(tree_.history().start_index(), 78U);
  put("/1/k");
  ASSERT_TRUE(tree_.load(keyspace_).is_ok());
  EXPECT_EQ(tree_.index(), 78U);
}

TEST_F(V2Tree, MalformedRecordsAreRefused) {
  put("/1/file");
  put("/1/file");
  const std::string node = encode_node({{}, "v", false, 0, 2, 2}), event(out_.changes[0].record);
  auto loads_with = [&](mvcc::SideKind kind, std::string_view id, std::string_view payload) {
    keyspace_.side().set(kind, id, payload, {++entries_, 0});
    const bool ok = Tree().load(keyspace_).is_ok();
    keyspace_.side().erase(kind, id);
    return ok;
  };
  EXPECT_TRUE(loads_with(mvcc::SideKind::kV2Node, "/1/other", node));
  for (const char* path : {"", "/1", "/0/x", "/1/", "/1/..", "/1/no/parent", "/1/file/below"})
    EXPECT_FALSE(loads_with(mvcc::SideKind::kV2Node, path, node)) << path;
  EXPECT_FALSE(loads_with(mvcc::SideKind::kV2Node, "/1/other", node + "x"));
  EXPECT_FALSE(loads_with(mvcc::SideKind::kV2Node, "/1/other", encode_node({{}, "v", false, 0, 2, 4})));
  EXPECT_FALSE(loads_with(mvcc::SideKind::kV2Event, event_record_id(4), event));
}

}  // namespace
}  // namespace fairlead::state::v2
