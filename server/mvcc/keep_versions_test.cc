// Tests keys with a history limit. model_test.cc also covers them with random commands, crashes and compactions.
#include "server/mvcc/history_limits.h"
#include "server/mvcc/watch_test_util.h"

namespace fairlead::mvcc {
namespace {

using namespace test;

PutRequest keep(std::string_view key, std::string_view value, uint16_t versions) {
  PutRequest r = put(key, value);
  r.keep_versions = versions;
  return r;
}

std::string read(Store& s, const RangeRequest& request) {
  Status status;
  const RangeResult result = s.range(request, &status);
  return status == err_compacted() ? "compacted" : text(result.kvs);
}

void trim(Store& s) {
  while (s.keyspace.trim_histories(3)) {
  }
}

size_t revisions(const Store& s, std::string_view key) { return s.keyspace.revisions_of(key, {}, SIZE_MAX).size(); }

TEST(KeepVersions, TheLimitHoldsForLaterPutsAndForThatKeyAlone) {
  Store s;
  s.apply(put("a", "1"));      // 2
  s.apply(keep("k", "1", 2));  // 3
  s.apply(put("k", "2"));      // 4
  EXPECT_EQ(read(s, get("a", "z", 2)), "a=1") << "nothing is dropped yet";
  s.apply(put("k", "3"));  // 5
  for (int trimmed = 0; trimmed < 2; ++trimmed, trim(s)) {
    EXPECT_EQ(read(s, get("k", "", 3)), "compacted");
    EXPECT_EQ(read(s, get("a", "z", 3)), "compacted");
    EXPECT_EQ(read(s, get("a", kFromKey, 2)), "compacted");
    EXPECT_EQ(read(s, get("a", "k", 2)), "a=1");
    EXPECT_EQ(read(s, get("a", "z", 4)), "a=1 k=2");
    EXPECT_EQ(RangeCursor::open(s.keyspace, get("a", "z", 3)).status(), err_compacted());
    EXPECT_EQ(s.apply(txn({}, {{put("a", "2")}, {get("k", "", 3)}})).status, err_compacted());
  }
  EXPECT_EQ(revisions(s, "k"), 2U);
  EXPECT_EQ(meta(s.range(get("k")).kvs.items[0]), "k(3,5,3,0)");
  EXPECT_EQ(s.keyspace.compact_revision(), -1);
}

TEST(KeepVersions, AMillionPutsStayWithinTheLimit) {
  Store s({.cache_bytes_max = 1 << 20});
  const std::string value(100, 'v');
  s.apply(keep("k", value, 10));
  for (int i = 1; i < 1'000'000; ++i) {
    s.apply(put("k", value));
    if (i % 5000 == 0) {
      ASSERT_FALSE(s.keyspace.trim_histories(100)) << "one call keeps up with the puts before it";
    }
    if (i % 50'000 == 7) s.drop_cache();
  }
  trim(s);
  s.checkpoint();
  const KeyspaceStats stats = s.keyspace.stats();
  EXPECT_EQ(stats.revisions, 10U);
  EXPECT_EQ(stats.versions_dropped_total, 999'990U);
  EXPECT_LE(stats.bytes_logical, 10 * (1 + value.size() + 32));
  EXPECT_LT(stats.bytes_index, 2U << 20);
  EXPECT_EQ(s.disk.size(), 10U);
  EXPECT_EQ(s.side_disk.size(), 2U) << "the limit and the chained checksum";
}

TEST(KeepVersions, ALongHistoryGoesInSlicesBesideACompactionAndARestart) {
  Store s;
  for (int i = 0; i < 1000; ++i) s.apply(put("k", "v"));
  s.checkpoint();
  s.apply(keep("k", "last", 5));
  s.apply(CompactRequest{500});
  const uint64_t hash = s.keyspace.state_hash();
  for (size_t before = revisions(s, "k"); before > 700; before = revisions(s, "k")) {
    EXPECT_TRUE(s.keyspace.trim_histories(10));
    EXPECT_TRUE(s.keyspace.compact_slice(10));
    ASSERT_LT(revisions(s, "k"), before);
    ASSERT_GE(revisions(s, "k"), before - 21);
  }
  s.checkpoint();
  s.keyspace = s.reload();
  EXPECT_EQ(read(s, get("k", "", 997)), "compacted");
  trim(s);
  s.checkpoint();
  EXPECT_EQ(s.disk.size(), 5U);
  EXPECT_EQ(read(s, get("k", "", 998)), "k=v");
  EXPECT_EQ(s.keyspace.state_hash(), hash);
  s.apply(put("k", "after the restart"));
  EXPECT_EQ(read(s, get("k", "", 998)), "compacted");
}

TEST(KeepVersions, AReadInProgressKeepsItsRevision) {
  Store s;
  s.apply(put("k", "0"));
  s.apply(keep("k", "1", 1));
  {
    Result<RangeCursor> cursor = RangeCursor::open(s.keyspace, get("a", "z"));
    s.apply(put("k", "2"));
    s.apply(put("k", "3"));
    trim(s);
    EXPECT_EQ(revisions(s, "k"), 3U);
    EXPECT_EQ(text(cursor->step({}, {}).kvs), "k=1");
  }
  trim(s);
  EXPECT_EQ(revisions(s, "k"), 1U);
}

TEST(KeepVersions, ALimitEndsButItsFloorStaysUntilACompaction) {
  for (const Command& end : {Command(keep("k", "3", 0)), Command(del("k"))}) {
    Store s;
    s.apply(keep("k", "1", 1));  // 2
    s.apply(put("k", "2"));      // 3
    s.apply(end);
    s.apply(put("k", "4"));
    s.apply(put("k", "5"));
    s.apply(CompactRequest{2});
    trim(s);
    EXPECT_EQ(read(s, get("k", "", 2)), "compacted");
    EXPECT_EQ(read(s, get("k", "", 3)), "k=2");
    EXPECT_EQ(s.keyspace.stats().keys_limited, 1U);
    s.apply(CompactRequest{3});
    EXPECT_EQ(s.keyspace.stats().keys_limited, 0U);
    EXPECT_EQ(s.keyspace.side().size(), 0U);
  }
}

TEST(KeepVersions, ARaisedLimitBringsNothingBack) {
  Store s;
  for (const char* value : {"1", "2", "3"}) s.apply(keep("k", value, 1));
  s.apply(keep("k", "4", 3));  // before the trimming
  EXPECT_EQ(read(s, get("k", "", 3)), "compacted");
  EXPECT_EQ(read(s, get("k", "", 4)), "k=3");
}

TEST(KeepVersions, TheNumberOfLimitedKeysIsBounded) {
  Store s;
  for (size_t i = 0; i < kLimitedKeysMax; ++i) ASSERT_TRUE(s.apply(keep(std::to_string(i), "", 1)).status.is_ok());
  EXPECT_EQ(s.apply(keep("k", "v", 1)).status, err_too_many_limits());
  EXPECT_EQ(read(s, get("k")), "");
  EXPECT_TRUE(s.apply(keep("k", "v", 0)).status.is_ok());
  EXPECT_TRUE(s.apply(keep("7", "v", 2)).status.is_ok());
  s.apply(del("7"));
  s.apply(CompactRequest{s.keyspace.revision()});
  EXPECT_TRUE(s.apply(keep("k", "v", 1)).status.is_ok());
}

TEST(KeepVersions, HashKvLeavesOutTheSameKeysOnEveryMemberOrIsRefused) {
  Store s;
  s.apply(put("old", "1"));      // 2
  s.apply(keep("new", "1", 1));  // 3
  const HistoryLimits& limits = s.keyspace.history_limits();
  EXPECT_EQ(*limits.unhashed_keys(2), std::vector<std::string>{"new"}) << "it had no revision to count";
  s.apply(keep("old", "2", 1));  // 4
  EXPECT_EQ(limits.unhashed_keys(3).status(), err_compacted());
  s.apply(del("old"));
  EXPECT_EQ(*limits.unhashed_keys(4), (std::vector<std::string>{"new", "old"}));
}

TEST(KeepVersions, APutWithoutItIsEncodedAsBefore) {
  EXPECT_EQ(encode_command(put("k", "v")), std::string("\1\0\1k\1v\0", 7));
  EXPECT_EQ(encode_command(keep("k", "v", 5)), std::string("\1\10\1k\1v\0\5", 8));
  EXPECT_EQ(decode_command(encode_command(keep("k", "v", kKeepVersionsMax + 1))).code(), Code::kDataLoss);
}

TEST(KeepVersions, ADamagedOrStrayLimitIsRefusedAtAStart) {
  for (const std::string& payload : {std::string("\1"), encode_history_limit({.keep = 1})}) {
    Keyspace keyspace;
    auto loader = keyspace.load(5, -1);
    loader->add_side({{1, 0}, 0, SideKind::kHistoryLimit, "k", payload});
    EXPECT_EQ(loader->finish().code(), Code::kDataLoss);
  }
}

TEST(KeepVersions, ALiveWatcherGetsEveryEvent) {
  WatchFixture w;
  w.watch("a", "z", 0, true);
  w.apply(keep("k", "1", 1));
  for (const char* value : {"2", "3"}) {
    w.apply(put("k", value));
    trim(w.store());
  }
  EXPECT_EQ(w.take_messages(), "0@1 created; 0@2 k=1; 0@3 k=2[1]; 0@4 k=3[2]");
}

TEST(KeepVersions, AHugeDeleteOfOtherKeysLeavesAWatcherLive) {
  WatchFixture w;
  for (size_t i = 0; i <= kEventsMax; ++i) w.apply(put("m" + std::to_string(i), "v"));
  w.watch("k");
  w.watch("a", "m0");
  w.watch("n", kFromKey);
  w.watch("m0");     // the first key deleted
  w.watch("m9999");  // the last
  w.watch("l", "m00");
  ASSERT_TRUE(w.apply(del("m", "n")).events_omitted);
  EXPECT_EQ(w.hub.stats().cursors, 3U);
  for (const char* value : {"1", "2", "3"}) w.apply(keep("k", value, 1));
  w.catch_up();
  EXPECT_EQ(w.take_messages().find("canceled"), std::string::npos);
  EXPECT_EQ(w.hub.stats().events_total, 2 * 3U + 3U);
}

TEST(KeepVersions, AReplacedMetadataRecordIsTrackedUntilTheNextCheckpoint) {
  Store s;
  s.apply(keep("k", "1", 5));
  s.checkpoint();
  s.apply(keep("k", "2", 6));
  EXPECT_EQ(s.keyspace.stats().deaths_unwritten, 1U);
  s.checkpoint();
  EXPECT_EQ(s.keyspace.stats().deaths_unwritten, 0U) << "nor does the checksum that a checkpoint replaces stay one";
}

TEST(KeepVersions, AWatcherBelowAFloorOfItsRangeIsCanceled) {
  WatchFixture w;
  w.apply(put("a", "1"));
  for (const char* value : {"1", "2", "3"}) w.apply(keep("k", value, 2));  // 3 to 5
  trim(w.store());
  w.watch("k", "", 3);
  w.watch("a", kFromKey, 2);
  EXPECT_EQ(w.take_messages(), "0@5 created; 0@0 canceled compacted 4; 1@5 created; 1@0 canceled compacted 4");
  w.watch("a", "k", 2);
  w.watch("k", "", 4, true);
  w.catch_up();
  EXPECT_EQ(w.take_messages(), "2@5 created; 3@5 created; 3@5 k=2 k=3[2]; 2@5 a=1");
}

TEST(KeepVersions, ASlowWatcherIsCanceledWhenTheFloorHasPassedIt) {
  WatchFixture w;
  w.watch("a", "z");
  w.hub.set_ready(w.stream, false);
  for (const char* value : {"1", "2", "3"}) w.apply(keep("k", value, 2));
  trim(w.store());
  w.hub.set_ready(w.stream, true);
  w.catch_up();
  EXPECT_EQ(w.take_messages(), "0@1 created; 0@0 canceled compacted 3");
}

TEST(KeepVersions, AWatcherIsCanceledWhenTheFloorPassesItDuringARead) {
  WatchFixture w({.cache_bytes_max = 0});
  for (const char* value : {"1", "2"}) w.apply(keep("k", value, 2));
  w.store().drop_cache();
  w.watch("a", "z", 2);
  const std::vector<HistoryRead> reads = w.hub.catch_up(100);
  ASSERT_EQ(reads.size(), 1U);
  w.apply(put("k", "3"));
  trim(w.store());
  w.store().checkpoint();
  w.complete_read(reads[0]);
  EXPECT_EQ(w.take_messages(), "0@3 created; 0@0 canceled compacted 3");
}

}  // namespace
}  // namespace fairlead::mvcc
