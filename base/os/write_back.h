// Sends a growing file to the disk in steps. One fsync of all its pages would delay the log of a member on that disk.
#pragma once

#include <fcntl.h>

#include <cerrno>

namespace fairlead::os {

constexpr off_t kWriteBackBytes = 1 << 20;

class WriteBack {
 public:
  // An empty file has nothing to lose: an error here means that the file system or a sandbox lacks the call.
  explicit WriteBack(int empty_fd) : fd_(empty_fd), supported_(sync_file_range(fd_, 0, 0, kFlags) == 0) {}

  void appended(off_t bytes, off_t step = kWriteBackBytes) {
    const bool step_is_full = size_ % step + bytes >= step;
    size_ += bytes;
    if (!supported_ || !step_is_full) return;
    // Only complete steps are flushed, because the last page is still being filled.
    if (sync_file_range(fd_, 0, size_ - size_ % step, kFlags) != 0) error_ = errno;
  }
  // The kernel reports a failed write once: a later fsync succeeds.
  int error() const { return error_; }

 private:
  // Waits for the previous step and starts this one.
  static constexpr unsigned kFlags = SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE;

  int fd_;
  bool supported_;
  off_t size_ = 0;
  int error_ = 0;
};

}  // namespace fairlead::os
