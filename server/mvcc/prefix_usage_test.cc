#include "server/mvcc/prefix_usage.h"

#include <random>
#include <regex>

#include "base/text.h"
#include "server/mvcc/index_reader.h"
#include "server/mvcc/test_util.h"

namespace fairlead::mvcc {
namespace {

using Counts = std::map<std::string, std::pair<int64_t, int64_t>>;  // bytes and keys by prefix

std::string matches_of(const PrefixUsage& usage, std::string_view key) {
  std::map<size_t, size_t> sorted;
  for (const auto& [size, pattern] : usage.matches(key)) sorted[size] = pattern;
  std::string text;
  for (const auto& [size, pattern] : sorted)
    text += std::string(key.substr(0, size)) + "=" + usage.patterns()[pattern] + " ";
  return text;
}

Counts counts_of(const PrefixUsage& usage) {
  Counts counts;
  for (const auto& [prefix, one] : usage.prefixes()) counts[prefix] = {one.bytes, one.keys};
  return counts;
}

// Counts without the trie, and without the keyspace's own bookkeeping.
Counts recount(const Keyspace& keyspace, const std::vector<std::string>& patterns) {
  std::vector<std::regex> expressions;
  expressions.reserve(patterns.size());
  for (const std::string& pattern : patterns) expressions.emplace_back("^" + replace_all(pattern, "*", "[^/]*"));
  Counts counts;
  const IndexReader index(keyspace);
  index.scan("", test::kFromKey, INT64_MAX, [&](const IndexedKey& indexed) {
    const std::string key(indexed.key);
    std::set<std::string> prefixes;
    for (const std::regex& expression : expressions)
      if (std::smatch match; std::regex_search(key, match, expression)) prefixes.insert(match.str());
    for (const std::string& prefix : prefixes) {
      counts[prefix].first += static_cast<int64_t>((indexed.live ? indexed.bytes + 32 : 0) + index.history_bytes(key));
      counts[prefix].second += indexed.live ? 1 : 0;
    }
    return true;
  });
  return counts;
}

TEST(PrefixUsage, AKeyCountsForEachOfItsPrefixes) {
  const PrefixUsage usage({"/t/", "/t/*/", "/t/big/", "/t/*/logs/", "/team-*/", "/*/a/"});
  EXPECT_EQ(matches_of(usage, "/t/x/logs/1"), "/t/=/t/ /t/x/=/t/*/ /t/x/logs/=/t/*/logs/ ");
  EXPECT_EQ(matches_of(usage, "/t/big/1"), "/t/=/t/ /t/big/=/t/big/ ");
  EXPECT_EQ(matches_of(usage, "/t/a/1"), "/t/=/t/ /t/a/=/t/*/ ");
  EXPECT_EQ(matches_of(usage, "/t/x"), "/t/=/t/ ");
  EXPECT_EQ(matches_of(usage, "/t//x"), "/t/=/t/ /t//=/t/*/ ");
  EXPECT_EQ(matches_of(usage, "/team-red/1"), "/team-red/=/team-*/ ");
  EXPECT_EQ(matches_of(usage, "/t"), "");
}

TEST(PrefixUsage, EqualsARecountAfterRandomCommands) {
  const std::vector<std::string> patterns = {"", "a", "a/", "a/*/", "a/b/", "*/a/", "*/*/b", "b*/"};
  for (uint32_t seed = 0; seed < 40; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    std::mt19937 random(seed);
    const auto random_key = [&] {
      std::string key;
      for (size_t length = 1 + random() % 6; length > 0; --length) key += "ab/"[random() % 3];
      return key;
    };
    test::Store store;
    std::unique_ptr<PrefixUsage> usage;
    const auto count_again = [&] {
      usage = std::make_unique<PrefixUsage>(patterns);
      store.keyspace.track_usage({usage.get()});
    };
    count_again();
    store.step_keys = 2;
    store.between_steps = [&] { store.keyspace.count_usage(*usage, 1); };
    for (int step = 0; step < 1500; ++step) {
      const std::string key = random_key(), end = prefix_end(key), value(random() % 300, 'v');
      const auto choice = random() % 100;
      PutRequest put = test::put(key, value, store.keyspace.lease(1) && choice % 4 == 0 ? 1 : 0);
      if (choice % 16 == 1) put.keep_versions = 2;
      if (choice < 70) store.apply(put);
      if (choice / 10 == 7) store.apply(test::del(key, choice % 2 == 0 ? end : ""));
      if (choice / 4 == 20) store.apply(test::txn({}, {{test::del(key + "/", end)}, {put}}));
      if (choice == 84) store.apply(LeaseGrantRequest{1, 60});
      if (choice == 85) store.apply(LeaseRevokeRequest{1});
      if (choice == 86) store.apply(CompactRequest{store.keyspace.revision() - static_cast<int64_t>(random() % 20)});
      if (choice == 87) store.checkpoint();
      if (choice == 88 && step % 3 == 0) count_again();
      if (choice == 89 && step % 3 == 0) {
        store.checkpoint();
        store.keyspace = store.reload();
        count_again();
      }
      store.keyspace.compact_slice(2);
      store.keyspace.trim_histories(1);
      store.keyspace.count_usage(*usage, 3);
      if (step % 50 == 49 && usage->is_complete()) {
        ASSERT_EQ(counts_of(*usage), recount(store.keyspace, patterns));
        ASSERT_EQ(counts_of(*usage)[""].first, static_cast<int64_t>(store.keyspace.bytes_logical()));
      }
    }
    store.apply(test::del(std::string(1, '\0'), test::kFromKey));
    store.apply(test::put("c", ""));
    store.apply(CompactRequest{store.keyspace.revision()});
    while (store.keyspace.compact_slice(100)) {
    }
    store.keyspace.count_usage(*usage, SIZE_MAX);
    EXPECT_EQ(counts_of(*usage), (Counts{{"", {33, 1}}}));
  }
}

}  // namespace
}  // namespace fairlead::mvcc
