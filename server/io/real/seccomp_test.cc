// Tests system calls that a container's seccomp profile or systemd's SystemCallFilter= rejects with EPERM.
#include <gtest/gtest.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cstddef>
#include <cstring>
#include <filesystem>
#include <span>

#include "base/os/write_back.h"
#include "server/io/real/disk.h"
#include "server/io/real/workers.h"

namespace fairlead::io {
namespace {

bool install(std::span<sock_filter> program) {
  sock_fprog filter{static_cast<unsigned short>(program.size()), program.data()};
  return prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0 && prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &filter) == 0;
}

bool forbid(uint32_t call, uint32_t error = EPERM) {
  sock_filter program[] = {
      BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(seccomp_data, nr)),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, call, 1, 0),
      BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
      BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | error),
  };
  return install(program);
}

// Like gVisor, it lets the probe for RWF_DSYNC pass, which writes at offset 0, and rejects the writes to the log.
bool reject_flags_for_the_log() {
  sock_filter program[] = {
      BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(seccomp_data, nr)),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_pwritev2, 0, 2),
      BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(seccomp_data, args[3])),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, 0, 0, 1),
      BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
      BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | EOPNOTSUPP),
  };
  return install(program);
}

enum : int { kGood = 0, kNoFilter = 10, kNoDisk, kWrongMode, kNoFile, kWriteFailed, kOtherContents, kErrorLost };

int write_and_read(const std::string& path) {
  if (!forbid(SYS_io_uring_setup)) return kNoFilter;
  RealLoop loop;
  auto disk = RealDisk::create(&loop, LogIo::kAuto);
  if (!disk.is_ok()) return kNoDisk;
  auto file = (*disk)->open(path, OpenMode::kLog);
  if (!file.is_ok()) return kNoFile;
  auto buffer = std::make_shared<AlignedBuffer>(kDiskBlockBytes);
  std::memset(buffer->data(), 'x', kDiskBlockBytes);
  Status written;
  (*file)->write_durable(kDiskBlockBytes, buffer, kDiskBlockBytes, [&](Status status) {
    written = std::move(status);
    loop.stop();
  });
  loop.run();
  if (!written.is_ok()) return kWriteFailed;
  if ((*disk)->log_mode() != "pwrite-buffered") return kWrongMode;
  std::string back(kDiskBlockBytes, 0);
  auto got = (*file)->read_at(kDiskBlockBytes, back);
  return got.is_ok() && back == std::string(kDiskBlockBytes, 'x') ? kGood : kOtherContents;
}

void expect_good_in_child(int (*test)(const std::string& path)) {
  std::string path =
      (std::filesystem::read_symlink("/proc/self/exe").parent_path() / ("seccomp-" + std::to_string(getpid())))
          .string();
  pid_t child = fork();
  if (child == 0) _exit(test(path));
  int status = 0;
  ASSERT_EQ(waitpid(child, &status, 0), child);
  std::filesystem::remove(path);
  ASSERT_TRUE(WIFEXITED(status));
  if (WEXITSTATUS(status) == kNoFilter) GTEST_SKIP() << "no system call filters here";
  EXPECT_EQ(WEXITSTATUS(status), kGood);
}

TEST(Seccomp, TheLogFallsBackToAllowedSystemCalls) {
  expect_good_in_child(
      [](const std::string& path) -> int { return forbid(SYS_pwritev2) ? write_and_read(path) : kNoFilter; });
}

TEST(Seccomp, TheLogFallsBackIfItsFileSystemRejectsSynchronousWrites) {
  expect_good_in_child(
      [](const std::string& path) -> int { return reject_flags_for_the_log() ? write_and_read(path) : kNoFilter; });
}

TEST(Seccomp, BackgroundWritesNeedNeitherPrioritiesNorWriteback) {
  expect_good_in_child([](const std::string& path) -> int {
    if (!forbid(SYS_sync_file_range) || !forbid(SYS_setpriority) || !forbid(SYS_sched_setscheduler)) return kNoFilter;
    if (!forbid(SYS_sched_setattr)) return kNoFilter;
    RealLoop loop;
    const auto disk = *RealDisk::create(&loop, LogIo::kPwrite);
    const auto file = *disk->open(path, OpenMode::kCreate);
    const std::string data(2 * os::kWriteBackBytes + 1, 'x');
    bool written = false;
    RealWorkers workers(&loop);
    workers.run_background([&] { written = file->write_at(0, data).is_ok() && file->sync().is_ok(); },
                           [&] { loop.stop(); });
    loop.run();
    return written && *file->size() == data.size() ? kGood : kWriteFailed;
  });
}

// The kernel reports a writeback error only once, so the fdatasync after it would succeed.
TEST(Seccomp, AWritebackErrorFailsTheWriteAndTheSync) {
  expect_good_in_child([](const std::string& path) -> int {
    RealLoop loop;
    const auto disk = *RealDisk::create(&loop, LogIo::kPwrite);
    const auto file = *disk->open(path, OpenMode::kCreate);
    if (!forbid(SYS_sync_file_range, EIO)) return kNoFilter;
    if (!file->write_at(0, std::string(os::kWriteBackBytes - 1, 'x')).is_ok()) return kWriteFailed;
    return file->write_at(os::kWriteBackBytes - 1, "x").is_ok() || file->sync().is_ok() ? kErrorLost : kGood;
  });
}

}  // namespace
}  // namespace fairlead::io
