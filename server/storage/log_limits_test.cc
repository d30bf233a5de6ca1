// Tests the log's reuse of buffers and files, and its limits on reads and on memory during recovery.
#include <gtest/gtest.h>

#include <string>

#include "server/storage/log.h"
#include "server/storage/testing/fake_world.h"

namespace fairlead::storage {
namespace {

struct LogLimits : ::testing::Test {
  void SetUp() override {
    options.first_segment_bytes = options.segment_bytes = 64 << 10;
    options.cache_bytes_max = 0;
  }
  void restart(uint64_t applied = 0) {
    found = {};
    disk.power_cut(testing::Keep::kNone);
    found = *Log::recover(process.world, "log", 1, true, options, Index{applied});
  }
  void append(uint64_t first, uint64_t last, uint64_t term = 1, size_t bytes = 100) {  // one batch per entry
    for (uint64_t i = first; i <= last; ++i) {
      const raft::Entry one{Term{term}, Index{i}, raft::EntryType::kNormal, Bytes::copy(std::string(bytes, 'x'))};
      found.log->append({}, {&one, 1}, WriteSeq{++writes});
      process.pump();
    }
  }

  testing::FakeDisk disk;
  testing::FakeProcess process{&disk};
  LogOptions options;
  RecoveredLog found;
  uint64_t writes = 0;
};

TEST_F(LogLimits, PaddingContainsNothingOfAnEarlierBatch) {
  restart();
  append(1, 1, 1, 3900);
  append(2, 2);
  EXPECT_EQ(disk.content(disk.files("log/log-").at(0)).substr(io::kDiskBlockBytes + 300, 3700), std::string(3700, 0));
}

TEST_F(LogLimits, FullSegmentsAreKeptForReuseUntilTheLogIsIdle) {
  options.full_spares_max = 5;
  restart();
  append(1, 150);
  found.log->release(Index{150});
  process.pump();
  EXPECT_EQ(disk.files("log/spare-").size(), 5u);
  process.advance(15 * io::kSecond);
  EXPECT_TRUE(disk.files("log/spare-").empty());
}

// Only a header with a later start frees old segments, so entries must leave room for it.
TEST_F(LogLimits, ReleasedSegmentsAreReusedOnAFullDisk) {
  restart();
  append(1, 60);
  disk.full = true;
  uint64_t last = 60;
  for (; found.log->durable_index() == Index{last}; ++last) append(last + 1, last + 1);
  found.log->release(found.log->durable_index());
  process.advance(5 * io::kSecond);
  EXPECT_EQ(found.log->durable_index(), Index{last});
}

TEST_F(LogLimits, OneReadCoversALimitedNumberOfBatches) {
  restart();
  append(1, 300);
  size_t count = 0;
  found.log->read(Index{1}, Index{301}, 1 << 20, [&](Result<Log::Entries> entries) { count = entries->size(); });
  process.pump();
  EXPECT_EQ(count, 256u);
}

TEST_F(LogLimits, RecoveryDiscardsTheAppliedEntriesOfALongLog) {
  restart();
  append(1, 100);
  append(80, 90, 2);  // replaces entries on both sides of the applied index
  append(91, 95, 3);
  restart(90);
  EXPECT_EQ(found.entries.size(), 95u);

  options.recovered_bytes_max = 10'000;
  restart(90);
  EXPECT_EQ(found.start, Index{91});
  EXPECT_EQ(found.term_before_start, Term{2});
  EXPECT_EQ(found.entries.size(), 5u);
  restart();
  EXPECT_EQ(found.entries.size(), 95u) << "nothing is removed before the next write";

  restart(95);
  append(96, 96, 3);
  restart();
  EXPECT_EQ(found.start, Index{96});
  EXPECT_EQ(found.term_before_start, Term{3});
  EXPECT_EQ(found.entries.size(), 1u);
}

TEST_F(LogLimits, ALongLogThatEndsBeforeTheAppliedIndexKeepsItsEnd) {
  options.recovered_bytes_max = 0;
  restart();
  append(1, 10);
  restart(11);
  EXPECT_EQ(found.log->last_index(), Index{10});
  EXPECT_FALSE(found.log->term_at(Index{11}));
}

}  // namespace
}  // namespace fairlead::storage
