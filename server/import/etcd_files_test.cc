// The life of etcd's files in a data directory. e2e/swap does the same with real members of etcd.
#include "server/import/etcd_files.h"

#include <gtest/gtest.h>

#include "server/import/etcd_for_test.h"
#include "server/storage/store.h"

namespace fairlead::import {
namespace {

using storage::testing::Cut;
using storage::testing::FakeProcess;
using storage::testing::Keep;

constexpr char kDatabase[] = "/etcd/member/snap/db";
constexpr char kAside[] = "/etcd/etcd-before-import";

WalFile longer_wal() {
  WalFile file = wal();
  file.entry(41, 3, message({}, message({}, "later", 1), 4));
  return file;
}

class EtcdFilesTest : public testing::Test {
 protected:
  EtcdFilesTest() { reset(); }

  void reset() {
    disk = std::make_unique<FakeDisk>();
    for (const char* dir : {"/etcd", "/etcd/member/snap", "/etcd/member/wal"})
      EXPECT_TRUE(disk->make_dirs(dir).is_ok());
    put_etcd_files(wal());
  }
  void replace(const std::string& path, const std::string& content) {
    if (disk->exists(path)) {
      ASSERT_TRUE(disk->remove(path).is_ok());
    }
    write_file(*disk, path, content);
  }
  void put_etcd_files(const WalFile& file) {
    replace(kDatabase, sample().bytes());
    replace(kWalPath, file.bytes);
  }

  // Does what a member does until it waits for its peers or, with `votes`, until its first vote.
  Status start(bool votes) {
    FakeProcess process(disk.get());
    ASSIGN_OR_RETURN(const std::unique_ptr<EtcdFiles> files, EtcdFiles::open(process.world, etcd_args()));
    if (files->needs_import()) {
      ++imports;
      RETURN_IF_ERROR(files->import(process.world).status());
    }
    compares_hashes = files->compares_hashes();
    return votes || !files->usable() ? files->retire() : Status();
  }

  uint64_t last_index() {
    FakeProcess process(disk.get());
    storage::OpenArgs args;
    args.dir = "/etcd";
    args.may_create = false;
    Result<storage::Store::Opened> opened = storage::Store::open(process.world, args);
    return opened.is_ok() ? opened->log.log->last_index().value : 0;
  }
  bool has_placeholder() { return database_file(*disk, "/etcd") == DatabaseFile::kPlaceholder; }
  void expect_refusal(std::string_view text) {
    const Status status = start(true);
    EXPECT_NE(status.message().find(text), std::string::npos) << status.to_string();
  }

  // Runs start() with a power cut at every change to the disk in turn, and `check` after each cut.
  void cut_everywhere(const std::function<void()>& prepare, const std::function<void()>& check) {
    for (const Keep keep : {Keep::kNone, Keep::kSome, Keep::kAll}) {
      bool was_cut = true;
      for (uint64_t at = 1; was_cut; ++at) {
        SCOPED_TRACE("cut at change " + std::to_string(at));
        reset();
        prepare();
        disk->mutations = 0;
        disk->cut_at = at;
        try {
          ASSERT_TRUE(start(true).is_ok());
          was_cut = false;
        } catch (const Cut&) {
          was_cut = true;
        }
        disk->cut_at = 0;
        disk->seed = at;
        disk->power_cut(keep);
        check();
      }
    }
  }

  std::unique_ptr<FakeDisk> disk;
  int imports = 0;
  bool compares_hashes = false;
};

TEST_F(EtcdFilesTest, StayUsableUntilTheFirstVote) {
  ASSERT_TRUE(start(false).is_ok());
  ASSERT_TRUE(start(false).is_ok());
  EXPECT_EQ(imports, 1);
  EXPECT_EQ(disk->content(kDatabase), sample().bytes());
  ASSERT_TRUE(start(true).is_ok());
  EXPECT_TRUE(has_placeholder());
  EXPECT_FALSE(disk->exists(kWalPath));
  EXPECT_EQ(disk->content(std::string(kAside) + "/member/snap/db"), sample().bytes());
  disk->mutations = 0;
  ASSERT_TRUE(start(true).is_ok());
  EXPECT_EQ(disk->mutations, 0U);
  EXPECT_TRUE(compares_hashes);
}

TEST_F(EtcdFilesTest, AreImportedAgainAfterEtcdHasOnlyVoted) {
  ASSERT_TRUE(start(false).is_ok());
  write_file(*disk, "/etcd/starts", "kept");
  FakeProcess process(disk.get());
  const StoreId store = (*storage::Store::peek(process.world, "/etcd"))->store;
  WalFile voted = wal();
  voted.add(3, message({{1, 4}, {2, 0xB}, {3, 40}}));
  put_etcd_files(voted);
  ASSERT_TRUE(start(false).is_ok());
  EXPECT_EQ(imports, 2);
  EXPECT_EQ(disk->content("/etcd/starts"), "kept");
  EXPECT_EQ((*storage::Store::peek(process.world, "/etcd"))->store, store);
}

TEST_F(EtcdFilesTest, MissingFilesAreRefusedBeforeTheMove) {
  ASSERT_TRUE(start(false).is_ok());
  ASSERT_TRUE(disk->remove(kWalPath).is_ok());
  expect_refusal("cannot tell whether etcd has run");
  ASSERT_TRUE(disk->remove(kDatabase).is_ok());
  expect_refusal("cannot tell whether etcd has run");
  remove_etcd_record(*disk, "/etcd");
  EXPECT_TRUE(start(false).is_ok());
}

TEST_F(EtcdFilesTest, AreNotImportedOverTheWritesOfAnEarlierRelease) {
  ASSERT_TRUE(start(false).is_ok());
  EtcdRecord record = **read_etcd_record(*disk, "/etcd");
  --record.last_index;  // as if Fairlead's log had grown
  ASSERT_TRUE(write_etcd_record(*disk, "/etcd", record).is_ok());
  put_etcd_files(longer_wal());
  expect_refusal("both are kept");
  EXPECT_EQ(last_index(), 40U);
}

TEST_F(EtcdFilesTest, FilesThatReturnAreMovedAgainOrRefused) {
  ASSERT_TRUE(start(true).is_ok());
  put_etcd_files(wal());
  ASSERT_TRUE(start(false).is_ok());
  EXPECT_TRUE(has_placeholder());
  EXPECT_TRUE(disk->exists(std::string(kAside) + "-2/member/snap/db"));
  put_etcd_files(longer_wal());
  expect_refusal("both are kept");
  EXPECT_EQ(disk->content(kWalPath), longer_wal().bytes);
  ASSERT_TRUE(disk->remove("/etcd/manifest").is_ok());
  expect_refusal("manifest is missing");
  EXPECT_EQ(imports, 1);
}

TEST_F(EtcdFilesTest, ADirectoryOfAnEarlierReleaseIsCheckedAndThenMoved) {
  ASSERT_TRUE(start(false).is_ok());
  remove_etcd_record(*disk, "/etcd");
  Database later = sample();
  ++later.state.consistent_index;
  replace(kDatabase, later.bytes());
  expect_refusal("etcd has run on");
  replace(kDatabase, sample().bytes());
  ASSERT_TRUE(start(false).is_ok());
  EXPECT_TRUE(has_placeholder());
}

TEST_F(EtcdFilesTest, APlaceholderAloneOrFromElsewhereIsRefused) {
  ASSERT_TRUE(start(true).is_ok());
  ASSERT_TRUE(disk->remove(kDatabase).is_ok());
  ASSERT_TRUE(install_placeholder(*disk, "/etcd", "", StoreId{2}).is_ok());
  expect_refusal("comes from another Fairlead data directory");
  ASSERT_TRUE(disk->remove("/etcd/manifest").is_ok());
  remove_etcd_record(*disk, "/etcd");
  expect_refusal("manifest is missing");
}

TEST_F(EtcdFilesTest, AWalWithoutADatabaseIsRefused) {
  ASSERT_TRUE(disk->remove(kDatabase).is_ok());
  expect_refusal("etcd's WAL exists");
}

TEST_F(EtcdFilesTest, ADamagedRecordNeverLeadsToAnImport) {
  ASSERT_TRUE(start(true).is_ok());
  replace("/etcd/etcd-files.json", "{");
  ASSERT_TRUE(start(false).is_ok());
  EXPECT_TRUE(read_etcd_record(*disk, "/etcd").is_ok());
  EXPECT_EQ(imports, 1);
}

TEST_F(EtcdFilesTest, APowerCutAtAnyStepIsRecoveredFrom) {
  cut_everywhere([] {},
                 [this] {
                   const Status status = start(true);
                   ASSERT_TRUE(status.is_ok()) << status.to_string();
                   EXPECT_TRUE(has_placeholder());
                   EXPECT_FALSE(disk->exists(kWalPath));
                   EXPECT_EQ(last_index(), 40U);
                 });
}

TEST_F(EtcdFilesTest, EtcdMayRunAfterAPowerCutAtAnyStepOfASecondImport) {
  cut_everywhere(
      [this] {
        ASSERT_TRUE(start(false).is_ok());
        WalFile voted = wal();
        voted.add(3, message({{1, 4}, {2, 0xB}, {3, 40}}));
        put_etcd_files(voted);
      },
      [this] {
        const bool etcd_starts = database_file(*disk, "/etcd") == DatabaseFile::kEtcd && disk->exists(kWalPath);
        if (etcd_starts) put_etcd_files(longer_wal());
        const Status status = start(true);
        ASSERT_TRUE(status.is_ok()) << status.to_string();
        EXPECT_EQ(last_index(), etcd_starts ? 41U : 40U);
      });
}

}  // namespace
}  // namespace fairlead::import
