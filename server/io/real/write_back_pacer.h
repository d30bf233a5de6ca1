// Chooses the steps in which new files are written back. Every sync of the WAL also waits for the steps before it, so
// they are about as large as the WAL's own writes. Larger steps are faster, and are used while the WAL is idle.
#pragma once

#include <algorithm>
#include <atomic>
#include <bit>
#include <chrono>
#include <cstddef>

#include "base/os/write_back.h"

namespace fairlead::io {

// This class is thread-safe.
class WriteBackPacer {
 public:
  using Clock = std::chrono::steady_clock;

  void on_wal_write(size_t bytes, Clock::time_point now) {
    wal_bytes_.store(bytes, std::memory_order_relaxed);
    idle_from_.store(now + std::chrono::milliseconds(50), std::memory_order_relaxed);
  }

  off_t step_bytes(Clock::time_point now) const {
    if (now >= idle_from_.load(std::memory_order_relaxed)) return os::kWriteBackBytes;
    const auto bytes = static_cast<off_t>(std::bit_ceil(wal_bytes_.load(std::memory_order_relaxed)));
    return std::clamp(bytes, os::kWriteBackBytes / 4, os::kWriteBackBytes);
  }

 private:
  std::atomic<size_t> wal_bytes_ = 0;
  std::atomic<Clock::time_point> idle_from_{};
};

}  // namespace fairlead::io
