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

#include "server/io/real/disk.h"

namespace fairlead::io {
namespace {

bool forbid_new_writes() {
  sock_filter program[] = {
      BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(seccomp_data, nr)),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_pwritev2, 2, 0),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_io_uring_setup, 1, 0),
      BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
      BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | EPERM),
  };
  sock_fprog filter{static_cast<unsigned short>(std::size(program)), program};
  return prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0 && prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &filter) == 0;
}

enum : int { kGood = 0, kNoFilter = 10, kNoDisk, kWrongMode, kNoFile, kWriteFailed, kOtherContents };

int write_and_read(const std::string& path) {
  if (!forbid_new_writes()) return kNoFilter;
  RealLoop loop;
  auto disk = RealDisk::create(&loop, LogIo::kAuto);
  if (!disk.is_ok()) return kNoDisk;
  if ((*disk)->log_mode() != "pwrite-buffered") return kWrongMode;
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
  std::string back(kDiskBlockBytes, 0);
  auto got = (*file)->read_at(kDiskBlockBytes, back);
  return got.is_ok() && back == std::string(kDiskBlockBytes, 'x') ? kGood : kOtherContents;
}

TEST(Seccomp, TheLogFallsBackToAllowedSystemCalls) {
  std::string path =
      (std::filesystem::read_symlink("/proc/self/exe").parent_path() / ("seccomp-" + std::to_string(getpid())))
          .string();
  pid_t child = fork();
  if (child == 0) _exit(write_and_read(path));
  int status = 0;
  ASSERT_EQ(waitpid(child, &status, 0), child);
  std::filesystem::remove(path);
  ASSERT_TRUE(WIFEXITED(status));
  if (WEXITSTATUS(status) == kNoFilter) GTEST_SKIP() << "no system call filters here";
  EXPECT_EQ(WEXITSTATUS(status), kGood);
}

}  // namespace
}  // namespace fairlead::io
