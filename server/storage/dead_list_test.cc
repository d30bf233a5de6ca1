// Tests how checkpoints write multi-part lists of obsolete records. store_test.cc covers crashes and snapshots.
#include "server/storage/dead_list.h"

#include <gtest/gtest.h>

#include <bit>

#include "base/codec.h"
#include "server/storage/store_core.h"
#include "server/storage/testing/store_model.h"

namespace fairlead::storage {
namespace {

using namespace testing;

OpenArgs large_segments() {
  OpenArgs args = tiny();
  args.options.segment_bytes_max = StoreOptions().segment_bytes_max;
  return args;
}

class DeadParts : public ::testing::Test {
 protected:
  // Marks every other record obsolete, in single-part lists as an older release writes them.
  void fill(size_t segments, size_t records_each) {
    model_.feature_level = kLevelDeadParts - 1;
    for (size_t s = 0; s < segments; ++s) {
      auto tail = std::make_shared<mvcc::FrozenTail>();
      for (size_t r = 0; r < records_each; ++r) {
        const Position p{++model_.revision, 0};
        model_.key_at[p] = "key";
        model_.record_at[p] = key_record(p, "key", 0, 0, true);
        tail->records.push_back({p, Bytes::copy(model_.record_at[p])});
      }
      tail->revision = model_.revision;
      ++model_.applied;
      ASSERT_TRUE(member_.checkpoint(model_, tail).is_ok());
    }
    kill(segments * records_each / 2);
    model_.feature_level = kLevelDeadParts;
  }

  // Returns the bytes of the dead files that the checkpoint wrote.
  uint64_t kill(size_t records) {
    const std::vector<std::string> before = disk_.files("/dead-");
    const Status status = member_.checkpoint(model_, thin_out(model_, records));
    EXPECT_TRUE(status.is_ok()) << status.to_string();
    uint64_t bytes = 0;
    for (const std::string& path : disk_.files("/dead-"))
      if (!std::binary_search(before.begin(), before.end(), path)) bytes += disk_.content(path).size();
    return bytes;
  }

  const SharedManifest& manifest() const { return member_.store->pin_manifest(); }

  FakeDisk disk_;
  Model model_;
  Member member_{&disk_, large_segments()};
};

TEST_F(DeadParts, CheckpointsWriteInProportionToWhatDied) {
  constexpr size_t kSegments = 32, kCheckpoints = 128, kBytesPerDeathMax = 16;
  fill(kSegments, 4000);
  uint64_t bytes = 0, manifest_bytes = 0;
  for (size_t i = 0; i < kCheckpoints; ++i) {
    bytes += kill(kSegments);
    manifest_bytes += disk_.content(kDir + "/manifest").size();
  }
  RecordProperty("dead_file_bytes", std::to_string(bytes));
  RecordProperty("manifest_bytes", std::to_string(manifest_bytes));
  EXPECT_LE(bytes, kCheckpoints * kSegments * kBytesPerDeathMax);
  EXPECT_LE(manifest_bytes, kCheckpoints * 4 * io::kDiskBlockBytes) << "no more than with whole lists";
  expect_holds(member_, model_);
}

TEST_F(DeadParts, FilesStayFewUntilAllIsDead) {
  fill(8, 500);
  // Each checkpoint is smaller than the previous one.
  while (!model_.key_at.empty()) {
    kill(model_.key_at.size() / 20 + 1);
    const StoreStats stats = member_.store->stats();
    ASSERT_EQ(stats.records - stats.dead_records, model_.key_at.size());
    ASSERT_LE(stats.dead_files, static_cast<uint64_t>(std::bit_width(stats.dead_records)));
    ASSERT_LE(most_parts(member_), stats.dead_files);
    ASSERT_EQ(disk_.files("/dead-").size(), stats.dead_files);
    expect_holds(member_, model_);
  }
  EXPECT_TRUE(disk_.files("/seg-").empty());
}

TEST_F(DeadParts, AreNotWrittenBelowTheirFeatureLevel) {
  fill(2, 100);
  model_.feature_level = kLevelDeadParts - 1;
  kill(2);
  EXPECT_EQ(most_parts(member_), 1u);
  EXPECT_EQ(load_fixed<uint16_t>(member_.store->snapshot().manifest.data()), kManifestFormatLevels);
  model_.feature_level = kLevelDeadParts;
  kill(2);
  EXPECT_EQ(most_parts(member_), 2u);
  EXPECT_EQ(load_fixed<uint16_t>(member_.store->snapshot().manifest.data()), kManifestFormatDeadParts);
}

TEST_F(DeadParts, ARecordMarkedObsoleteTwiceCountsOnce) {
  fill(2, 100);
  Model again = model_;
  kill(4);
  const std::vector<std::string> files = disk_.files("/dead-");
  ASSERT_TRUE(member_.checkpoint(again, thin_out(again, 4)).is_ok());
  EXPECT_EQ(member_.store->stats().dead_records, 104u);
  EXPECT_EQ(disk_.files("/dead-"), files);
}

TEST_F(DeadParts, APinKeepsFilesThatWereMerged) {
  fill(2, 100);
  kill(4);
  Pin pin = member_.store->pin();
  const DeadRefs pinned = manifest().segments[0].dead;
  kill(4);
  const Result<DeadList> list = read_dead_list(disk_, kDir, pinned);
  ASSERT_TRUE(list.is_ok());
  EXPECT_EQ(list->size(), 52u);
  pin = nullptr;
  member_.process.pump();
  EXPECT_FALSE(disk_.exists(kDir + "/" + dead_file_name(pinned.parts.back().file)));
}

TEST_F(DeadParts, AMergeOnAFullDiskIsAbandonedAndRetried) {
  fill(2, 100);
  kill(4);
  const Model before = model_;
  const std::vector<std::string> files = disk_.files("/dead-");
  const auto tail = thin_out(model_, 4);
  member_.fill_log(model_.applied);
  disk_.fail_writes = 1;
  EXPECT_EQ(member_.checkpoint(model_, tail).code(), Code::kResourceExhausted);
  EXPECT_EQ(disk_.files("/dead-"), files);
  expect_holds(member_, before);
  ASSERT_TRUE(member_.checkpoint(model_, tail).is_ok());
  expect_holds(member_, model_);
}

TEST_F(DeadParts, AMergeLeavesADamagedPartAndReportsIt) {
  fill(2, 100);
  kill(2);
  const DeadRef part = manifest().segments[1].dead.parts.back();
  const std::string name = dead_file_name(part.file);
  disk_.damage(kDir + "/" + name, part.offset, 1);
  for (int i = 0; i < 4; ++i) kill(1);  // in the first segment
  ASSERT_EQ(member_.store->damages().size(), 1u);
  EXPECT_EQ(member_.store->damages()[0].file, name);
  Loaded loaded;
  EXPECT_EQ(member_.store->load(loaded).code(), Code::kDataLoss) << "its records do not come back";
  disk_.damage(kDir + "/" + name, part.offset, 1);  // readable again
  expect_holds(member_, model_);
}

TEST_F(DeadParts, RunningOutOfDescriptorsIsNotDamage) {
  fill(1, 100);
  const DeadRef part = manifest().segments[0].dead.parts[0];
  Damages* damages = member_.store->pin()->segments[0].reader->damages();
  disk_.fail_opens = 1;
  const Result<DeadList> failed = read_dead_part(disk_, kDir, part, damages);
  EXPECT_FALSE(failed.is_ok());
  EXPECT_TRUE(member_.store->damages().empty());
  ASSERT_TRUE(disk_.remove(kDir + "/" + dead_file_name(part.file)).is_ok());
  EXPECT_EQ(read_dead_part(disk_, kDir, part, damages).code(), Code::kDataLoss);
}

TEST_F(DeadParts, ImpossibleManifestsAreRefused) {
  fill(1, 100);
  kill(2);
  const std::string good = manifest().encode();
  ASSERT_TRUE(SharedManifest::decode(good).is_ok());
  for (size_t size = 0; size < good.size(); ++size)
    EXPECT_EQ(SharedManifest::decode(good.substr(0, size)).code(), Code::kDataLoss) << size;
  const uint64_t file = manifest().dead_files.back().number;
  for (const DeadRef& part : {DeadRef{.file = file + 1, .count = 1}, DeadRef{.file = file, .count = 51},
                              DeadRef{.file = file, .count = UINT64_MAX}}) {
    SharedManifest bad = manifest();
    bad.segments[0].dead.parts.back() = part;
    EXPECT_EQ(SharedManifest::decode(bad.encode()).code(), Code::kDataLoss);
  }
  std::string early = good, unknown = good;
  store_fixed<uint32_t>(early.data() + sizeof(uint16_t), kLevelDeadParts - 1);
  EXPECT_EQ(SharedManifest::decode(early).code(), Code::kDataLoss);
  store_fixed<uint16_t>(unknown.data(), kManifestFormatCompression + 1);
  EXPECT_EQ(SharedManifest::decode(unknown).code(), Code::kFailedPrecondition);
}

}  // namespace
}  // namespace fairlead::storage
