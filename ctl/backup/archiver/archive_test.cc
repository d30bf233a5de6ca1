#include <gtest/gtest.h>
#include <filesystem>
#include <fstream>

#include "ctl/backup/archiver/follower.h"
#include "ctl/backup/archiver/merging.h"
#include "ctl/backup/archiver/uploader.h"
#include "ctl/backup/contents/pruning.h"
#include "ctl/backup/format/replay.h"
#include "ctl/backup/store/file_store.h"
#include "ctl/stream/threads.h"

namespace fairlead::archive {

namespace {

constexpr int64_t kStart = 1'800'000'000'000, kHour = 3'600'000;

class Archive : public testing::Test, replicator::ThreadEnvironment {
 protected:
  Archive() {
    CHECK(mkdtemp(path_.data()) != nullptr);
    session_.unix_ms = [this] { return clock_; };
    session_.open_store = [] { return std::make_unique<backup::FileStore>(); };
    session_.upload_interval_ms = kHour;
    position_.add_timelines()->set_id(7);
    position_.set_revision(1);
    position_.set_applied_index(1);
    begin(1);
  }
  ~Archive() override {
    stopping_ = true;
    uploader_.reset();
    std::filesystem::remove_all(path_);
  }

  int64_t now_ms() override { return 0; }
  Status sleep(int64_t) override { return {}; }
  uint64_t random() override { return 1; }
  void log(const std::string&) override {}

  std::string root() const { return path_.substr(1) + "/name/"; }
  void begin(uint64_t generation) {
    uploader_ = std::make_unique<Uploader>(session_, generation_dir(root(), generation, position_.timelines(0).id()),
                                           Header{generation, 1}, std::nullopt);
  }
  Status poll(const std::string& records = "") {
    clock_ += 1000;
    return uploader_->add({position_.revision(), position_.compact_revision(), 0, 1, 0, records}, position_);
  }
  void idle(int seconds) {
    for (int i = 0; i < seconds; ++i) ASSERT_TRUE(poll().is_ok());
  }
  // Writes one block per second.
  void write(int count, const std::string& value = "value") {
    for (int i = 0; i < count; ++i) {
      position_.set_revision(position_.revision() + 1);
      std::string records;
      mvcc::append_key_record(records, {{position_.revision(), 0}, 0, 2, 1, 0, "key", value});
      ASSERT_TRUE(poll(records).is_ok());
      uploader_->flush();
    }
  }
  std::vector<Generation> load() {
    EXPECT_TRUE(uploader_->finish().is_ok());
    return catalog_.load(root()).value();
  }
  void merge() {
    ASSERT_TRUE(merge_files(catalog_, load().back()).is_ok());
    ASSERT_TRUE(remove_merged_parts(catalog_, load().back()).is_ok());
  }
  Contents contents() { return make_contents(store_, {load()}, {}, clock_); }
  Result<Point> restore(const Goal& goal) {
    ASSIGN_OR_RETURN(const Replay replay, Replay::open(catalog_, load(), goal, {}));
    return replay.read(nullptr);
  }

  std::string path_ = testing::TempDir() + "archive-XXXXXX";
  int64_t clock_ = kStart;
  std::atomic<bool> stopping_ = false;
  Session session_{*this, stopping_};
  ClusterStatus position_;
  backup::FileStore store_;
  Catalog catalog_{store_};
  std::unique_ptr<Uploader> uploader_;
};

TEST_F(Archive, ADamagedPredecessorDoesNotHideItsReplacement) {
  write(17);
  merge();
  const File file = load()[0].files[0];
  std::fstream("/" + file.name).seekp(static_cast<std::streamoff>(file.bytes / 2)) << "damage";
  begin(2);
  clock_ -= 2000;
  position_.set_revision(16);
  write(1);
  EXPECT_EQ(restore({})->revision, 17);
  EXPECT_EQ(restore({.skip_damaged = true})->revision, 17);
}

TEST_F(Archive, ThePartsOfADamagedMergedFileAreUsedAndKept) {
  write(20);
  ASSERT_TRUE(merge_files(catalog_, load().back()).is_ok());
  const File file = load()[0].files[0];
  std::fstream("/" + file.name).seekp(static_cast<std::streamoff>(file.bytes / 2)) << "damage";
  EXPECT_EQ(remove_merged_parts(catalog_, load().back()).code(), Code::kDataLoss);
  EXPECT_EQ(restore({})->revision, 21);
  EXPECT_EQ(restore({.verify = true}).code(), Code::kDataLoss);
}

TEST_F(Archive, AFollowerWaitsWhileTheNewestBaseIsDamaged) {
  write(2);
  begin(2);
  write(2);
  std::filesystem::remove("/" + load()[1].files[0].name);
  ArchiveSource source(session_.env, store_, {root(), "", {}, session_.unix_ms});
  EXPECT_EQ(source.status().code(), Code::kUnavailable);
}

TEST_F(Archive, APastOverlapOfTimelinesIsNotAmbiguous) {
  write(10);
  position_.mutable_timelines(0)->set_id(8);
  begin(2);
  clock_ -= 5000;
  write(1);
  EXPECT_EQ(restore({}).code(), Code::kInvalidArgument);
  position_.mutable_timelines(0)->set_id(7);
  begin(3);
  clock_ += kHour;
  write(1);
  EXPECT_EQ(restore({})->revision, 13);
}

TEST_F(Archive, AnIdleHourIsRecoverableAndTiny) {
  write(1);
  idle(3600);
  EXPECT_LT(load()[0].bytes(), 2000u);
  EXPECT_EQ(load()[0].covered_ms(), kHour);
  EXPECT_EQ(restore({kStart + kHour / 2})->revision, 2);
}

TEST_F(Archive, AReaderSurvivesAMerge) {
  write(290);
  const Replay replay = Replay::open(catalog_, load(), {kStart + 100'999}, {}).value();
  merge();
  EXPECT_EQ(load()[0].objects.size(), 5u);
  EXPECT_EQ(replay.read(nullptr)->revision, 101);
}

TEST_F(Archive, EveryFlippedByteIsFoundAndTheNamedPointIsRecoverable) {
  write(17);
  merge();
  const File file = load()[0].files[0];
  const std::string intact = read_object(store_, file.name).value();
  for (size_t at = 0; at < intact.size(); ++at) {
    std::fstream("/" + file.name).seekp(static_cast<std::streamoff>(at)).put(static_cast<char>(intact[at] ^ 1));
    const Status status = restore({}).status();
    ASSERT_EQ(status.code(), Code::kDataLoss) << at;
    if (const Result<Point> last = restore({.skip_damaged = true}); last.is_ok()) {
      EXPECT_NE(status.message().find("--to-rev " + std::to_string(last->revision) + " "), std::string::npos);
      EXPECT_TRUE(restore({.revision = last->revision}).is_ok() && restore({last->time_ms}).is_ok());
      EXPECT_FALSE(restore({.revision = last->revision + 1}).is_ok());
    }
    std::fstream("/" + file.name).seekp(static_cast<std::streamoff>(at)).put(intact[at]);
  }
}

TEST_F(Archive, ARepeatedTimeSelectsItsFirstOccurrence) {
  write(10);
  clock_ = kStart;
  write(20);
  merge();
  EXPECT_EQ(restore({kStart + 5000})->revision, 6);
  EXPECT_EQ(restore({kStart + 15'000})->revision, 26);
  EXPECT_EQ(load()[0].interruptions().size(), 1u);
}

TEST_F(Archive, AClockThatWasAheadDoesNotHideLaterWrites) {
  write(2);
  clock_ += kHour;
  write(2);
  clock_ -= kHour;
  write(2);
  EXPECT_EQ(restore({kStart + 3000})->revision, 3);
  EXPECT_EQ(restore({kStart + 5000})->revision, 6);
  EXPECT_EQ(restore({kStart + 7000}).code(), Code::kInvalidArgument);
}

TEST_F(Archive, AClockThatWasBehindDoesNotHideAnOlderGeneration) {
  write(10);
  begin(2);
  clock_ -= kHour;
  write(1);
  clock_ += kHour;
  write(1);
  EXPECT_EQ(restore({kStart + 5000})->revision, 6);
}

TEST_F(Archive, TheLatestPointMayBeInTheReplacedGeneration) {
  write(10);
  begin(2);
  clock_ -= 2000;
  position_.set_revision(9);
  write(1);
  EXPECT_EQ(restore({})->revision, 11);
}

TEST_F(Archive, RetentionCountsOnlyRecordedTime) {
  for (const int generation : {1, 2, 3}) {
    begin(generation);
    write(1);
    idle(100);
    clock_ += 9000 * kHour;
  }
  const Contents all = contents();
  EXPECT_EQ(expired_generations(all, 201'000).size(), 0u);
  EXPECT_EQ(expired_generations(all, 101'000), std::vector{&all.generation(0)});
  EXPECT_EQ(expired_generations(all, 1).size(), 2u);
  EXPECT_TRUE(handover_to(all, all.generation(1)).is_gap);
}

TEST_F(Archive, MarkersAreReadAndRemovedWithTheirGeneration) {
  write(2);
  for (int i = 0; i < 2; ++i) ASSERT_TRUE(write_demotion(store_, load()[0], clock_ + i).is_ok());
  ASSERT_TRUE(write_dispute(store_, load()[0]).is_ok());
  const Generation marked = load()[0];
  EXPECT_EQ(marked.markers.size(), 2u);
  EXPECT_TRUE(marked.disputed && contents().inventory.was_demoted(7));
  EXPECT_EQ(restore({})->revision, 3);
  ASSERT_TRUE(remove_generation(store_, marked).is_ok());
  EXPECT_TRUE(store_.list(root())->empty());
}

TEST_F(Archive, CompactedVersionsAreNotRestored) {
  write(20);
  position_.set_compact_revision(20);
  write(1);
  const Replay replay = Replay::open(catalog_, load(), {}, {}).value();
  std::vector<int64_t> revisions;
  const KeyVisitor collect = [&](const mvcc::KeyRecord& record) {
    revisions.push_back(record.position.main);
    return Status();
  };
  ASSERT_TRUE(replay.read_history(replay.verify().value(), collect).is_ok());
  EXPECT_EQ(revisions, (std::vector<int64_t>{20, 21, 22}));
}

TEST_F(Archive, TheQueueIsBoundedWhileTheStoreFails) {
  std::ofstream(path_ + "/name") << "not a directory";
  std::thread writer([&] { write(20, std::string(4 << 20, 'x')); });
  while (session_.errors < 2 || session_.queued_bytes < (64 << 20))
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  EXPECT_LT(session_.queued_bytes, 69u << 20);
  std::filesystem::remove(path_ + "/name");
  writer.join();
  EXPECT_EQ(restore({})->revision, 21);
  EXPECT_EQ(session_.queued_bytes, 0u);
}

}  // namespace

}  // namespace fairlead::archive
