// Tests the compact structures of the index, and bounds its memory. tree_test.cc tests the tree.
#include <gtest/gtest.h>

#include <algorithm>
#include <random>

#include "server/mvcc/index_estimate.h"
#include "server/mvcc/lookup_cache.h"
#include "server/mvcc/test_util.h"

namespace fairlead::mvcc {
namespace {

using namespace test;

std::string random_text(std::mt19937_64& rng, size_t size, std::string_view alphabet = "bcdfghjklmnpqrstvwxz2456789") {
  std::string text(size, ' ');
  for (char& c : text) c = alphabet[rng() % alphabet.size()];
  return text;
}

std::string node_key(size_t n) { return "/registry/minions/node-" + std::to_string(100'000'000 + n); }

TEST(Arena, AllocationsAreAlignedAndDisjoint) {
  Arena arena;
  std::vector<std::string_view> blocks;
  for (size_t i = 0; i < 100; ++i) {
    const size_t size = i == 70 ? 3 << 20 : 1 + i * 1001;
    auto* block = static_cast<char*>(arena.allocate(size));
    EXPECT_EQ(reinterpret_cast<uintptr_t>(block) % kCacheLineBytes, 0U);
    std::fill_n(block, size, static_cast<char>(i));
    blocks.emplace_back(block, size);
  }
  for (size_t i = 0; i < blocks.size(); ++i)
    EXPECT_EQ(blocks[i].find_first_not_of(static_cast<char>(i)), std::string::npos);
}

TEST(KeyStore, KeysOutliveTheNeighborsThatTheyShareAPrefixWith) {
  std::mt19937_64 rng(1);
  KeyStore store;
  KeyBuffer buffer{};
  std::vector<std::pair<std::string, StoredKey>> keys(500);
  for (int step = 0; step < 50'000; ++step) {
    const auto& similar = keys[rng() % keys.size()];
    auto& [text, stored] = keys[rng() % keys.size()];
    std::string key = similar.first.substr(0, rng() % 300);
    const size_t added = rng() % (step % 2 == 0 ? 8 : 200);
    key += random_text(rng, added, {"\0a\xff", 3});
    ASSERT_EQ(store.read(stored).join(buffer), text);
    ASSERT_TRUE((store.read(similar.second).compare(key) <=> 0) == (similar.first <=> key));
    const StoredKey neighbors[] = {stored, similar.second};
    store.remove(std::exchange(stored, store.add(key, neighbors)));
    text = key;
  }
  for (const auto& key : keys) store.remove(key.second);
  EXPECT_EQ(store.bytes(), 0U);
}

TEST(LookupCache, NeverReturnsAFreedOrReusedSlot) {
  std::mt19937_64 rng(2);
  SlotTable slots;
  LookupCache cache(&slots);
  std::vector<SlotId> ids(20'000, kNoSlot);
  for (int step = 0; step < 200'000; ++step) {
    const size_t n = rng() % ids.size();
    const std::string key = n == 0 ? "" : node_key(n);
    const SlotId found = cache.find(key);
    ASSERT_TRUE(found == kNoSlot || found == ids[n]) << key;
    if (ids[n] == kNoSlot) ids[n] = slots.allocate(key);
    if (found == kNoSlot) cache.add(key, ids[n]);
    cache.refill_some();
    if (rng() % 3 == 0) slots.free(std::exchange(ids[n], kNoSlot));
  }
}

TEST(LookupCache, HoldsMostKeysAfterFewMisses) {
  constexpr SlotId kKeys = 50'000;
  SlotTable slots;
  LookupCache cache(&slots);
  for (SlotId id = 0; id < kKeys; ++id) slots.allocate(node_key(id));
  for (SlotId id = 0; id < kKeys / 20; ++id) {
    cache.add(node_key(id), id);
    cache.refill_some();
  }
  size_t hits = 0;
  for (SlotId id = 0; id < kKeys; ++id) hits += cache.find(node_key(id)) == id;
  EXPECT_GT(hits, kKeys * 0.98);
  EXPECT_LE(cache.bytes_max(), kKeys * 7.5);
}

TEST(Index, KeepsTheLargestRevisionsWithAndWithoutALease) {
  Store s;
  s.revision_on_disk = kRevisionMax - 10;
  s.keyspace = s.reload();
  s.apply(LeaseGrantRequest{-7, 60});
  for (const int64_t lease : {0, -7, -7, 0}) {
    s.apply(put("k", "", lease));
    const KeyValue kv = s.range(get("k")).kvs.items.at(0);
    EXPECT_EQ(kv.create_revision, kRevisionMax - 9);
    EXPECT_EQ(kv.mod_revision, s.keyspace.revision());
    EXPECT_EQ(kv.lease, lease);
  }
  Keyspace keyspace;
  const auto loader = keyspace.load(2, -1);
  const RecordMeta meta{.position = {2, 0}, .create = kRevisionMax + 1};
  loader->add_key("k", {&meta, 1});
  EXPECT_EQ(loader->finish().code(), Code::kDataLoss);
}

TEST(Index, DeferredTombstonesKeepTheirKeys) {
  Store s({.tombstone_bytes_max = 0});
  const std::vector<std::string> keys{node_key(1), node_key(2), node_key(3) + "/status", std::string(300, 'z')};
  for (const std::string& key : keys) s.apply(put(key, "v"));
  s.checkpoint();
  std::vector<std::string> notified, written;
  for (const Event& event : s.apply(del("/", kFromKey)).events) notified.emplace_back(event.record.key);
  EXPECT_EQ(notified, keys);
  const FrozenTail tail = s.keyspace.freeze();
  for (size_t size = 1; size < 300; ++size) s.apply(put(std::string(size, 'k'), "v"));
  s.keyspace = Keyspace();
  (void)for_each_record(tail, [&](Position, std::string_view record) {
    written.emplace_back(trusted_key_record(record).key);
    return Status();
  });
  EXPECT_EQ(written, keys);
}

TEST(Index, UpdatesDoNotSlowDownCountsAtAnOlderRevision) {
  Store s;
  for (size_t i = 0; i < 10'000; ++i) s.apply(put(node_key(i % 5000), "v"));
  RangeRequest request = get("/", kFromKey, 5001);
  request.count_only = true;
  auto cursor = RangeCursor::open(s.keyspace, request);
  cursor->step({.keys = 1}, {});
  EXPECT_TRUE(cursor->done());
  EXPECT_EQ(cursor->count(), 5000);
}

TEST(Index, CompactionVisitsOnlyKeysWithHistory) {
  Store s;
  for (size_t i = 0; i < 10'000; ++i) s.apply(put(node_key(i % 5000), "v"));
  s.apply(CompactRequest{s.keyspace.revision()});
  ASSERT_FALSE(s.keyspace.compact_slice(10'000));
  for (size_t i = 0; i < 5000; i += 100) s.apply(put(node_key(i), "v"));
  s.apply(CompactRequest{s.keyspace.revision()});
  EXPECT_FALSE(s.keyspace.compact_slice(60));
  EXPECT_EQ(s.keyspace.stats().revisions, 5000U);
}

// Updates 4 MB of values six times. Returns the number of previous values that the last round did not find in memory.
size_t update_in_rounds(Store& s, bool read_previous) {
  constexpr size_t kKeys = 4000, kRounds = 6;
  size_t misses = 0;
  for (size_t i = 0; i < kRounds * kKeys; ++i) {
    const ApplyResult result = s.apply(put(node_key(i % kKeys), std::string(1000, 'v')));
    misses += read_previous && !s.keyspace.event_prev(result.events[0]) && i / kKeys == kRounds - 1;
    if (i % 500 == 499) s.drop_cache();
  }
  return misses;
}

TEST(CacheBudget, GrowsOnlyWhilePreviousValuesAreMissedAndUpToTheLimit) {
  Store unwatched({.cache_bytes_initial = 1 << 20}), watched({.cache_bytes_initial = 1 << 20});
  Store limited({.cache_bytes_max = 2 << 20, .cache_bytes_initial = 1 << 20});
  update_in_rounds(unwatched, false);
  EXPECT_LE(unwatched.keyspace.stats().bytes_cached, 1U << 20);
  EXPECT_EQ(update_in_rounds(watched, true), 0U);
  EXPECT_LE(watched.keyspace.stats().bytes_cached, 18U << 20);
  EXPECT_GT(update_in_rounds(limited, true), 0U);
  EXPECT_LE(limited.keyspace.stats().bytes_cached, 2U << 20);
}

double bytes_per_key(const KeyspaceStats& stats) {
  return static_cast<double>(stats.bytes_index + stats.bytes_keys) / static_cast<double>(stats.keys);
}

void expect_bytes_per_key(std::vector<std::string> keys, int64_t lease, double after_puts, double after_restart) {
  Store s;
  s.apply(LeaseGrantRequest{1, 60});
  std::shuffle(keys.begin(), keys.end(), std::mt19937_64(3));
  for (const std::string& key : keys) s.apply(put(key, "", lease));
  EXPECT_LT(bytes_per_key(s.keyspace.stats()), after_puts);
  s.checkpoint();
  const double loaded = bytes_per_key(s.reload().stats());
  EXPECT_LT(loaded, after_restart);

  IndexEstimate estimate(-1);
  const RecordMeta meta{.position = {2, 0}, .lease = lease};
  std::sort(keys.begin(), keys.end());
  for (const std::string& key : keys) estimate.add_key(key, {&meta, 1});
  EXPECT_NEAR(bytes_per_key(estimate.stats()), loaded, 1.5);
}

TEST(Index, BytesPerKey) {
  std::mt19937_64 rng(4);
  std::vector<std::string> nodes, pods, events, random;
  std::string replica_set;
  for (size_t i = 0; i < 20'000; ++i) {
    if (i % 10 == 0) replica_set = "namespace-" + std::to_string(i / 200) + "/" + random_text(rng, 23) + "-";
    const std::string pod = replica_set + random_text(rng, 5);
    nodes.push_back(node_key(i));
    pods.push_back("/registry/pods/" + pod);
    events.push_back("/registry/events/" + pod + "." + random_text(rng, 16));
    random.push_back(random_text(rng, 32));
  }
  expect_bytes_per_key(nodes, 0, 70, 66);
  expect_bytes_per_key(pods, 0, 85, 76);
  expect_bytes_per_key(events, 1, 132, 123);
  expect_bytes_per_key(random, 0, 103, 98);
}

}  // namespace
}  // namespace fairlead::mvcc
