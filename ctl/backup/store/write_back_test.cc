// Tests that FileStore flushes a file while writing it, and syncs the directories that it creates.
#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>
#include <set>

#include "base/backup_reason.h"
#include "ctl/backup/store/file_store.h"

namespace {

struct Kernel {
  int error = 0;
  off64_t written_back = 0;
  int fsync_error = 0;
  std::set<std::string> synced;
} kernel;

}  // namespace

// These override the C library's functions in the test program.
extern "C" int sync_file_range(int fd, off64_t offset, off64_t count, unsigned int flags) {
  errno = kernel.error;
  if (kernel.error != 0) return -1;
  if (flags == (SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE)) kernel.written_back = offset + count;
  return static_cast<int>(syscall(SYS_sync_file_range, fd, offset, count, flags));
}

extern "C" int fsync(int fd) {
  errno = kernel.fsync_error;
  if (kernel.fsync_error != 0) return -1;
  kernel.synced.insert(std::filesystem::read_symlink("/proc/self/fd/" + std::to_string(fd)).string());
  return static_cast<int>(syscall(SYS_fsync, fd));
}

namespace fairlead::backup {
namespace {

constexpr off64_t kMiB = 1 << 20;

class WriteBack : public testing::Test {
 protected:
  void SetUp() override { kernel = {}; }
  void TearDown() override {
    kernel = {};
    std::filesystem::remove_all("/" + name_);
  }

  FileStore store_;
  const std::string name_ = testing::TempDir().substr(1) + "write_back." + std::to_string(getpid());
};

TEST_F(WriteBack, KeepsUpWithTheWrites) {
  const auto file = std::move(*store_.put(name_));
  constexpr off64_t kPiece = 300'000;
  for (off64_t size = kPiece; size < 4 * kMiB; size += kPiece) {
    ASSERT_TRUE(file->write(std::string(kPiece, 'x')).is_ok());
    ASSERT_EQ(kernel.written_back, size / kMiB * kMiB);
  }
  EXPECT_TRUE(file->finish().is_ok());
}

TEST_F(WriteBack, AnErrorThatIsReportedOnceFailsTheFile) {
  for (const auto& [error, reason] : {std::pair{ENOSPC, Reason::kStoreFull}, {EINVAL, Reason::kError}}) {
    const auto file = std::move(*store_.put(name_));
    kernel.error = error;
    ASSERT_FALSE(file->write(std::string(kMiB, 'x')).is_ok());
    kernel.error = 0;
    EXPECT_FALSE(file->write(std::string(kMiB, 'x')).is_ok());
    EXPECT_EQ(reason_of(file->finish()), reason);
    EXPECT_FALSE(store_.find(name_)->has_value());
  }
}

TEST_F(WriteBack, IsLeftOutWhereTheCallIsMissing) {
  kernel.error = ENOSYS;
  const auto file = std::move(*store_.put(name_));
  EXPECT_TRUE(file->write(std::string(2 * kMiB, 'x')).is_ok());
  EXPECT_TRUE(file->finish().is_ok());
  EXPECT_TRUE(store_.find(name_)->has_value());
}

TEST_F(WriteBack, SyncsTheParentOfEachNewFolder) {
  std::filesystem::create_directory("/" + name_);
  const std::string root = std::filesystem::canonical("/" + name_).string();
  ASSERT_TRUE(store_.put(name_ + "/a/b/c/file").is_ok());
  EXPECT_EQ(kernel.synced, (std::set<std::string>{root, root + "/a", root + "/a/b"}));
}

TEST_F(WriteBack, AFailedSyncOfAParentFailsTheFile) {
  kernel.fsync_error = EIO;
  EXPECT_EQ(reason_of(store_.put(name_ + "/file").status()), Reason::kUnreachable);
}

}  // namespace
}  // namespace fairlead::backup
