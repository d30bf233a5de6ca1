#include "server/mvcc/tree.h"

#include <gtest/gtest.h>

#include <map>
#include <random>

namespace fairlead::mvcc {
namespace {

struct Model {
  struct Entry {
    SlotId slot;
    bool live;
    int64_t revision;
  };
  SlotTable slots;
  KeyTree tree{&slots};
  std::map<std::string, Entry, std::less<>> map;

  void put(const std::string& key, bool live, int64_t revision) {
    KeyTree::Path path;
    bool found = tree.find(key, path);
    auto it = map.find(key);
    ASSERT_EQ(found, it != map.end()) << key;
    if (found) {
      ASSERT_EQ(path.leaf->id(path.position), it->second.slot);
      tree.touch(path, live, revision);
      it->second.live = live;
      it->second.revision = revision;
    } else {
      SlotId slot = tree.insert(key);
      tree.touch(tree.locate(key).path, live, revision);
      map[key] = {slot, live, revision};
    }
  }
  void erase(const std::string& key) {
    KeyTree::Path path;
    bool found = tree.find(key, path);
    ASSERT_EQ(found, map.contains(key));
    if (!found) return;
    ASSERT_EQ(tree.locate(key).id, map[key].slot);
    tree.erase(path);
    ASSERT_EQ(tree.locate(key).id, kNoSlot);
    slots.free(map[key].slot);
    map.erase(key);
  }
  void verify(const std::string& from, const std::string* to) {
    std::vector<std::string> want, got;
    uint64_t live = 0;
    for (auto it = map.lower_bound(from); it != map.end() && (!to || it->first < *to); ++it) {
      want.push_back(it->first);
      live += it->second.live;
    }
    std::string_view end = to ? std::string_view(*to) : "";
    tree.walk(
        from, to ? &end : nullptr, [](uint32_t, int64_t) { return false; },
        [&](const KeyTree::Leaf& leaf, uint32_t begin, uint32_t stop, int64_t newest) {
          for (uint32_t i = begin; i < stop; ++i) {
            got.emplace_back(slots.key(leaf.id(i)).to_string());
            EXPECT_EQ(leaf.live(i), map[got.back()].live);
            EXPECT_LE(map[got.back()].revision, newest);
          }
          return true;
        });
    ASSERT_EQ(got, want);
    ASSERT_EQ(tree.count(from, to ? &end : nullptr), live);
    // counting as of an older revision with the help of subtree bounds gives what counting one by one gives
    int64_t at = 500;
    uint64_t count = 0, expected = 0;
    tree.walk(
        from, to ? &end : nullptr,
        [&](uint32_t n, int64_t newest) {
          if (newest > at) return false;
          count += n;
          return true;
        },
        [&](const KeyTree::Leaf& leaf, uint32_t begin, uint32_t stop, int64_t) {
          for (uint32_t i = begin; i < stop; ++i) {
            count += leaf.live(i) && map[slots.key(leaf.id(i)).to_string()].revision <= at;
          }
          return true;
        });
    for (auto& key : want) expected += map[key].live && map[key].revision <= at;
    ASSERT_EQ(count, expected);
  }
};

std::string random_key(std::mt19937_64& rng, int style) {
  std::string key;
  switch (style) {
    case 0: {  // few characters, many shared prefixes, zero bytes
      for (size_t n = rng() % 12; n > 0; --n) key.push_back("\0ab\xff"[rng() % 4]);
      return key;
    }
    case 1: {
      const std::string pod = std::to_string(rng() % 500);
      return "/registry/pods/namespace-" + std::to_string(rng() % 30) + "/pod-" + pod;
    }
    case 2:  // around the limits of prefix compression
      key.assign(rng() % 300, '\xff');
      return key + random_key(rng, 0);
    default:
      return std::to_string(rng());
  }
}

TEST(KeyTree, AgreesWithAMapUnderRandomChange) {
  for (int style = 0; style < 4; ++style) {
    std::mt19937_64 rng(static_cast<uint64_t>(style) + 7);
    Model m;
    for (int step = 0; step < 60'000 && !testing::Test::HasFatalFailure(); ++step) {
      bool shrinking = step / 15'000 % 2;
      std::string key = random_key(rng, style);
      if (rng() % 10 < (shrinking ? 7u : 2u)) {
        auto it = m.map.lower_bound(key);  // one that exists, mostly
        m.erase(it == m.map.end() ? key : it->first);
      } else {
        m.put(key, rng() % 5 != 0, step / 40);
      }
      if (step % 997 == 0) {
        std::string to = random_key(rng, style);
        m.verify(random_key(rng, style), &to);
        m.verify("", nullptr);
      }
    }
    while (!m.map.empty() && !testing::Test::HasFatalFailure()) m.erase(m.map.begin()->first);
    EXPECT_EQ(m.tree.size(), 0u);
    EXPECT_EQ(m.tree.live(), 0u);
    EXPECT_LE(m.tree.bytes(), sizeof(KeyTree::Leaf));
    EXPECT_EQ(m.slots.keys().bytes(), 0u);
  }
}

TEST(KeyTree, KeysInOrderFillLeavesWhole) {
  Model m;
  for (int i = 0; i < 20'000; ++i) {
    char key[16];
    snprintf(key, sizeof(key), "k%08d", i);
    m.put(key, true, i);
  }
  m.verify("", nullptr);
  EXPECT_LT(m.tree.bytes() / 20'000.0, 9.5);
}

TEST(KeyTree, KeysInOrderWithinTheirNamespaceFillLeaves) {
  Model m;
  for (int i = 0; i < 40'000; ++i) m.put(std::to_string(i % 10) + "/" + std::to_string(100'000 + i), i % 3 != 0, i);
  m.verify("", nullptr);
  EXPECT_LT(m.tree.bytes() / 40'000.0, 10.5);
}

TEST(KeyTree, BulkLoadGivesATreeThatGoesOnWorking) {
  for (int n : {0, 1, 126, 127, 6000, 30'000}) {
    std::mt19937_64 rng(3);
    Model m;
    KeyTree::Builder builder(&m.tree);
    for (int i = 0; i < n; ++i) {
      char key[32];
      snprintf(key, sizeof(key), "/registry/pods/%08d", i);
      SlotId slot = builder.add(key, i % 3 != 0, i);
      m.map[key] = {slot, i % 3 != 0, i};
    }
    builder.finish();
    m.verify("", nullptr);
    for (int i = 0; i < 3000 && !testing::Test::HasFatalFailure(); ++i) {
      std::string key = "/registry/pods/" + std::to_string(rng() % 100'000'000);
      if (i % 2 && !m.map.empty()) {
        auto it = m.map.lower_bound(key);
        m.erase(it == m.map.end() ? m.map.begin()->first : it->first);
      } else {
        m.put(key, true, i);
      }
    }
    m.verify("", nullptr);
    std::string to = "/registry/pods/5";
    m.verify("/registry/pods/00002", &to);
  }
}

TEST(HistoryPool, ArraysGrowShrinkAndAreReused) {
  HistoryPool pool;
  std::mt19937_64 rng(1);
  struct Array {
    uint32_t place = 0, count = 0;
    std::vector<int64_t> want;
  };
  std::vector<Array> arrays(200);
  for (int step = 0; step < 200'000; ++step) {
    Array& a = arrays[rng() % rng() % arrays.size()];
    if (rng() % 1000 == 0) {
      size_t keep = a.want.empty() ? 0 : rng() % a.want.size();
      std::vector<OlderRevision> kept(pool.at(a.place) + (a.count - keep), pool.at(a.place) + a.count);
      pool.shrink(a.place, a.count, static_cast<uint32_t>(keep), kept.data());
      a.want.erase(a.want.begin(), a.want.end() - static_cast<long>(keep));
    } else {
      pool.push(a.place, a.count, OlderRevision::make(step, step % 3 == 0, 7, 200));
      a.want.push_back(step);
    }
  }
  for (Array& a : arrays) {
    ASSERT_EQ(a.count, a.want.size());
    for (uint32_t i = 0; i < a.count; ++i) {
      OlderRevision r = pool.at(a.place)[i];
      ASSERT_EQ(r.main(), a.want[i]);
      ASSERT_EQ(r.tombstone(), a.want[i] % 3 == 0);
      ASSERT_EQ(r.size_class(), 200);
    }
  }
}

TEST(HistoryPool, SizeClassesAreWithinAnEighth) {
  for (uint64_t n = 1; n < (1ull << 31); n = n + n / 5 + 1) {
    uint64_t back = size_of_class(class_of_size(n));
    EXPECT_LE(back, n);
    EXPECT_GE(back + back / 8 + 1, n);
  }
}

}  // namespace
}  // namespace fairlead::mvcc
