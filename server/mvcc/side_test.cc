#include "server/mvcc/side.h"

#include <gtest/gtest.h>

#include <map>
#include <random>

namespace fairlead::mvcc {
namespace {

// What files would hold after each checkpoint.
class Disk {
 public:
  void take(FrozenTail tail) {
    SidePosition last{};
    size_t bytes = 0;
    for (const FrozenTail::Side& block : tail.side) {
      EXPECT_LT(last, block.position);
      bytes += block.records.size();
      for (std::string_view rest = block.records; !rest.empty();) {
        const std::string_view from = rest;
        auto record = decode_side_record(rest);
        ASSERT_TRUE(record.is_ok());
        EXPECT_LT(last, record->position);
        EXPECT_LE(record->position, block.position);
        last = record->position;
        EXPECT_TRUE(records_.emplace(last, from.substr(0, from.size() - rest.size())).second);
      }
      last = block.position;
    }
    EXPECT_EQ(bytes, tail.bytes);
    for (SidePosition p : tail.dead_side) EXPECT_EQ(records_.erase(p), 1u) << "dead but not there: " << p.applied;
  }
  SideTable loaded() const {
    SideTable table;
    for (const auto& [position, bytes] : records_) {
      std::string_view in = bytes;
      auto record = decode_side_record(in);
      EXPECT_TRUE(record.is_ok() && record->position == position);
      table.load(*record);
    }
    return table;
  }
  size_t size() const { return records_.size(); }

 private:
  std::map<SidePosition, std::string> records_;
};

FrozenTail freeze(SideTable& table) {
  const size_t expected = table.changed_bytes();
  FrozenTail tail;
  table.freeze(tail);
  EXPECT_EQ(tail.bytes, expected);
  EXPECT_EQ(table.changed_bytes(), 0u);
  return tail;
}

TEST(SideTable, FilesHoldTheNewestRecordOfEachIdAndNothingElse) {
  std::mt19937_64 rng(7);
  SideTable table;
  Disk disk;
  std::map<std::string, std::string> model;
  for (uint64_t i = 1; i <= 20'000; ++i) {
    std::string id = std::to_string(rng() % 300);
    if (rng() % 3 == 0) {
      EXPECT_EQ(table.erase(SideKind::kLease, id), model.erase(id) == 1);
    } else {
      model[id] = "payload " + std::to_string(i);
      table.set(SideKind::kLease, id, model[id], {i, 0});
    }
    if (rng() % 500 != 0) continue;
    disk.take(freeze(table));
    SideTable again = disk.loaded();
    EXPECT_EQ(disk.size(), model.size());
    EXPECT_EQ(again.hash(), table.hash());
    if (rng() % 4 == 0) table = std::move(again);  // a restart
  }
  for (const auto& [id, payload] : model) {
    ASSERT_NE(table.find(SideKind::kLease, id), nullptr);
    EXPECT_EQ(*table.find(SideKind::kLease, id), payload);
  }
}

// The keyspace notes its checksum at its own last entry when it is frozen; later entries may have been others'.
TEST(SideTable, ARecordOfAnEarlierEntryTakesItsPlaceAmongTheChanges) {
  SideTable table;
  Disk disk;
  table.set(SideKind::kAlarm, "a", "", {12, 0});
  table.set(SideKind::kAlarm, "b", "", {13, 0});
  table.set(SideKind::kKeyspace, "chain", "1", {11, 9});
  disk.take(freeze(table));
  table.set(SideKind::kKeyspace, "chain", "2", {14, 9});
  disk.take(freeze(table));
  EXPECT_EQ(disk.size(), 3u);
  EXPECT_EQ(*disk.loaded().find(SideKind::kKeyspace, "chain"), "2");
}

TEST(SideTable, WhatIsOverwrittenAgainAndAgainDoesNotGrow) {
  SideTable table;
  size_t once = 0;
  for (uint64_t i = 1; i <= 100'000; ++i) {
    table.set(SideKind::kNode, "version", "3.7.0", {i, 0});
    if (i == 1) once = table.changed_bytes();
    ASSERT_LE(table.changed_bytes(), once + 4);
  }
  EXPECT_LE(freeze(table).side.size(), 200u);
}

TEST(SideTable, ChangesShareBlocksAndSurvivorsKeepNoWholeOne) {
  SideTable table;
  for (uint64_t i = 1; i <= 10'000; ++i) table.set(SideKind::kLease, std::to_string(i), "ttl", {i, 0});
  table.set(SideKind::kKeyspace, "chain", "1", {5000, 9});
  for (uint64_t i = 1; i <= 10'000; ++i)
    if (i % 50 != 0) table.erase(SideKind::kLease, std::to_string(i));
  FrozenTail tail = freeze(table);
  EXPECT_LT(tail.side.size(), 150u);
  size_t capacity = 0;
  for (const FrozenTail::Side& block : tail.side) capacity += block.records.capacity();
  EXPECT_LE(capacity, 5 * tail.bytes);
  Disk disk;
  disk.take(std::move(tail));
  EXPECT_EQ(disk.size(), 201u);
  EXPECT_EQ(disk.loaded().hash(), table.hash());
}

// Enough ids to share slots, and to outgrow them several times.
TEST(SideTable, V2NodesAreFoundAsTheyWereLastSetOrErased) {
  constexpr SideKind kKind = SideKind::kV2Node;
  SideTable table;
  std::map<std::string, std::string> model;
  std::mt19937_64 random(7);
  for (uint64_t n = 1; n < 30'000; ++n) {
    const std::string id = "/1/" + std::to_string(random() % 2000);
    const std::string* found = table.find(kKind, id);
    ASSERT_EQ(found != nullptr ? *found : "", model.contains(id) ? model[id] : "") << n;
    ASSERT_EQ(table.find(SideKind::kLease, id), nullptr);
    if (random() % 3 == 0)
      ASSERT_EQ(table.erase(kKind, id), model.erase(id) == 1);
    else
      table.set(kKind, id, model[id] = std::to_string(n), {n, 0});
    if (n % 7000 == 0) table = SideTable(std::move(table));
  }
  Disk disk;
  disk.take(freeze(table));
  EXPECT_EQ(disk.size(), model.size());
}

TEST(SideTable, AQueueIsSeenAndWrittenAsIfItHadBeenSet) {
  constexpr SideKind kKind = SideKind::kV2Event;
  auto id_of = [](uint64_t n) { return std::to_string(1'000'000 + n); };
  auto ids_from = [](const SideTable& table, const std::string& from) {
    std::vector<std::string> ids;
    table.scan(kKind, from, [&](std::string_view id, std::string_view payload) {
      EXPECT_EQ(*table.find(kKind, id), payload);
      ids.emplace_back(id);
      return true;
    });
    return ids;
  };
  SideTable queued, plain;
  Disk disk;
  std::mt19937_64 random(7);
  for (uint64_t n = 1; n < 3000; ++n) {
    queued.enqueue(kKind, id_of(n), std::string(n % 300, 'e'), {n, 0});
    plain.set(kKind, id_of(n), std::string(n % 300, 'e'), {n, 0});
    if (random() % 2 == 0) queued.set(SideKind::kV2Node, id_of(random() % 9), "node", {n, 1});
    const uint64_t oldest = n - std::min<uint64_t>(n, 20), some = oldest + random() % 21;
    EXPECT_EQ(queued.erase(kKind, id_of(oldest)), plain.erase(kKind, id_of(oldest)));
    if (random() % 50 == 0) {
      EXPECT_EQ(queued.erase(kKind, id_of(some)), plain.erase(kKind, id_of(some)));
    }
    ASSERT_EQ(ids_from(queued, id_of(some)), ids_from(plain, id_of(some)));
    if (random() % 15 != 0) continue;
    const size_t estimate = queued.changed_bytes();  // without the heads of queued records
    FrozenTail tail;
    queued.freeze(tail);
    EXPECT_LE(estimate, tail.bytes);
    EXPECT_EQ(queued.changed_bytes(), 0u);
    if (random() % 3 == 0) {
      queued.thaw(tail);
      continue;
    }
    disk.take(std::move(tail));
    ASSERT_EQ(ids_from(disk.loaded(), ""), ids_from(plain, ""));
  }
}

}  // namespace
}  // namespace fairlead::mvcc
