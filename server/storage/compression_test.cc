// The block codec, and when checkpoints and the cleaner compress. Crashes are covered by store_test.cc.
#include <gtest/gtest.h>

#include <random>

#include "base/codec.h"
#include "server/storage/block_codec.h"
#include "server/storage/cleaner.h"
#include "server/storage/store_core.h"
#include "server/storage/testing/store_model.h"

namespace fairlead::storage {
namespace {

using namespace testing;

std::string noise(size_t size, unsigned symbols, uint64_t seed = 1) {
  std::mt19937_64 random(seed);
  std::string out(size, '\0');
  for (char& c : out) c = static_cast<char>(random() % symbols);
  return out;
}

TEST(BlockCodec, ExaminesLittleRandomDataAndResumesAfterIt) {
  const std::string text(16 << 10, 'x');
  for (unsigned symbols : {16u, 64u, 256u}) {
    BlockCompressor compressor;
    const std::string block = noise(16 << 10, symbols);
    for (int i = 0; i < 2000; ++i) ASSERT_FALSE(compressor.compress(block)) << symbols;
    EXPECT_LT(compressor.bytes_examined(), 25 * block.size());
    for (int i = 0; i < 128; ++i) compressor.compress(text);
    EXPECT_TRUE(compressor.compress(text));
  }
}

TEST(BlockCodec, CompressesBetweenRandomBlocks) {
  BlockCompressor compressor;
  const std::string text(5000, 'x');
  for (int i = 0; i < 10; ++i) {
    EXPECT_FALSE(compressor.compress(noise(5000, 256)));
    EXPECT_TRUE(decompress_block(compressor.compress(text).value_or("")) == Bytes::copy(text));
  }
}

TEST(BlockCodec, RejectsMalformedAndOversizedFrames) {
  BlockCompressor compressor;
  std::string text(kDecompressedBytesMax, 'x');
  std::string frame(compressor.compress(text).value_or(""));
  EXPECT_TRUE(decompress_block(frame));
  EXPECT_FALSE(decompress_block(frame + frame));
  for (size_t size = 0; size < frame.size(); ++size) EXPECT_FALSE(decompress_block(frame.substr(0, size)));
  text.push_back('x');
  EXPECT_FALSE(compressor.compress(text));
  frame.resize(1 << 20);
  frame.resize(ZSTD_compress(frame.data(), frame.size(), text.data(), text.size(), 1));
  EXPECT_FALSE(decompress_block(frame));
}

class CompressedStore : public ::testing::Test {
 protected:
  CompressedStore() {
    model_.feature_level = kLevelCompression;
    args_.options.compress_bytes_min = 0;
    restart();
  }
  void restart() {
    cleaner_ = nullptr;
    member_ = nullptr;
    member_ = std::make_unique<Member>(&disk_, args_);
    cleaner_ = std::make_unique<Cleaner>(member_->process.world, *member_->store, *member_->log, options_,
                                         Cleaner::Hooks{[] { return true; }, [](const Status&) { FAIL(); }});
    cleaner_->start();
  }
  void checkpoint(std::shared_ptr<mvcc::FrozenTail> tail) {
    ASSERT_TRUE(member_->checkpoint(model_, std::move(tail)).is_ok());
  }
  // Version 1 creates keys, and a higher one updates them.
  void write(int64_t version, int count = 100, bool random = false) {
    auto tail = std::make_shared<mvcc::FrozenTail>();
    for (int i = 0; i < count; ++i) {
      mvcc::KeyRecord record;
      record.position = {++model_.revision, 0};
      std::string value = value_of(record.position);
      if (random) value = noise(value.size(), 256, static_cast<uint64_t>(model_.revision));
      record.key = model_.key_at[record.position] = "key/" + std::to_string(i);
      record.value = value;
      record.version = version;
      std::string& encoded = model_.record_at[record.position];
      mvcc::append_key_record(encoded, record);
      tail->records.push_back({record.position, Bytes::copy(encoded)});
      tail->bytes += encoded.size();
    }
    tail->revision = model_.revision;
    ++model_.applied;
    checkpoint(tail);
  }
  void wait(int seconds) { member_->process.advance(seconds * io::kSecond); }
  void defragment() {
    cleaner_->round([] {});
    wait(60);
    ASSERT_FALSE(cleaner_->stats().round_running);
  }
  SegmentSizes sizes() const { return member_->store->pin_manifest().sizes(); }
  bool compressed() const { return sizes().compressible_bytes == 0 && 2 * sizes().bytes < sizes().uncompressed_bytes; }
  bool uncompressed() const { return sizes().bytes == sizes().uncompressed_bytes; }

  FakeDisk disk_;
  Model model_;
  OpenArgs args_ = tiny();
  CleanerOptions options_;
  std::unique_ptr<Member> member_;
  std::unique_ptr<Cleaner> cleaner_;
};

TEST_F(CompressedStore, NewKeysAreCompressedOnce) {
  write(1, 500);
  restart();
  EXPECT_TRUE(compressed());
  defragment();
  EXPECT_EQ(cleaner_->stats().runs, 0u);
  expect_holds(*member_, model_);
}

TEST_F(CompressedStore, UpdatesAreCompressedWhenTheMemberIsIdle) {
  write(2);
  for (int second = 0; second < 20; ++second) {
    for (int i = 0; i < 100; ++i) member_->fill_log(member_->log->last_index().value + 1);
    wait(1);
  }
  EXPECT_TRUE(uncompressed());
  wait(30);
  EXPECT_TRUE(compressed());
  expect_holds(*member_, model_);
}

TEST_F(CompressedStore, UpdatesAreCompressedWhenTheyAreOld) {
  options_.compress_idle_delay = 9999 * io::kSecond;
  restart();
  wait(500);
  write(2);
  wait(600);
  EXPECT_TRUE(uncompressed());
  wait(600);
  EXPECT_TRUE(compressed());
}

TEST_F(CompressedStore, UpdatesAreCompressedImmediatelyOnASmallDisk) {
  disk_.bytes_free = 4 << 20;
  write(2, 6000);
  EXPECT_TRUE(compressed());
}

TEST_F(CompressedStore, RandomValuesAreNotRewritten) {
  write(2, 100, true);
  defragment();
  EXPECT_EQ(cleaner_->stats().runs, 0u);
  expect_holds(*member_, model_);
}

TEST_F(CompressedStore, ASmallStoreIsCompressedByDefragmentation) {
  args_ = tiny();
  restart();
  write(1);
  wait(60);
  EXPECT_TRUE(uncompressed());
  defragment();
  EXPECT_TRUE(compressed());
}

TEST_F(CompressedStore, ExistingSegmentsAreCompressedOnlyAfterTheLevelRises) {
  model_.feature_level = kLevelCompression - 1;
  write(1);
  defragment();
  EXPECT_TRUE(uncompressed());
  EXPECT_EQ(load_fixed<uint16_t>(member_->store->snapshot().manifest.data()), kManifestFormatDeadParts);
  restart();
  model_.feature_level = kLevelCompression;
  checkpoint(step(model_, 1, 0));
  wait(60);
  EXPECT_TRUE(compressed());
  EXPECT_EQ(load_fixed<uint16_t>(member_->store->snapshot().manifest.data()), kManifestFormatCompression);
  expect_holds(*member_, model_);
}

TEST_F(CompressedStore, WithCompressionOffNewFilesAreUncompressed) {
  write(1);
  args_.options.compression = false;
  restart();
  write(1);
  checkpoint(thin_out(model_, 100));
  defragment();
  EXPECT_TRUE(uncompressed());
  expect_holds(*member_, model_);
}

TEST_F(CompressedStore, TheCleanerKeepsTheFramesOfUnchangedBlocks) {
  write(1, 20);
  Bytes frame;
  ASSERT_TRUE(member_->store->pin()->segments[0].reader->read_block(1, &frame).is_ok());
  ASSERT_FALSE(frame.empty());
  args_.options.block_bytes = 100;  // compressing again would now produce other blocks
  restart();
  checkpoint(thin_out(model_, 1));
  defragment();
  EXPECT_EQ(cleaner_->stats().records_dropped, 1u);
  EXPECT_NE(disk_.content(disk_.files("/seg-").at(0)).find(frame.view()), std::string::npos);
  EXPECT_TRUE(member_->store->pin()->segments[0].reader->verify().is_ok());
  expect_holds(*member_, model_);
}

TEST_F(CompressedStore, VerificationFindsEveryDamagedByte) {
  write(1, 20);
  ASSERT_TRUE(compressed());
  const auto reader = member_->store->pin()->segments[0].reader;
  const std::string path = disk_.files("/seg-").at(0);
  for (size_t at = 0; at < reader->info().size_bytes; ++at) {
    disk_.damage(path, at, 0x10);
    EXPECT_EQ(reader->verify().code(), Code::kDataLoss) << at;
    disk_.damage(path, at, 0x10);
  }
  EXPECT_TRUE(reader->verify().is_ok());
}

TEST_F(CompressedStore, AnInvalidFrameWithAValidChecksumIsDamage) {
  auto writer = SegmentWriter::create(disk_, {.dir = kDir, .number = 99, .compression = Compression::kZstd});
  ASSERT_TRUE((*writer)->add_compressed(key_record({2, 0}, "key", 2, 1), "not a frame").is_ok());
  const Status status = (*SegmentReader::open(disk_, kDir, *(*writer)->finish()))->read_block(0).status();
  EXPECT_EQ(status.code(), Code::kDataLoss);
  EXPECT_NE(status.message().find("invalid compressed block at offset 64"), std::string::npos);
}

}  // namespace
}  // namespace fairlead::storage
