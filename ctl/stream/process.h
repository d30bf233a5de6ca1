// What the long-running commands share: signals, the clock, threads and the log.
#pragma once

#include <malloc.h>

#include <atomic>
#include <chrono>
#include <csignal>
#include <random>
#include <thread>

#include "base/time.h"
#include "ctl/stream/clock.h"
#include "ctl/stream/threads.h"

namespace fairlead::ctl {

constexpr int64_t kNanosPerMs = 1'000'000;

inline std::atomic<bool> interrupted = false;

// A second signal ends the program at once.
inline void catch_signals() {
  struct sigaction action = {};
  action.sa_handler = [](int) { interrupted = true; };
  action.sa_flags = SA_RESETHAND | SA_RESTART;
  for (const int number : {SIGINT, SIGTERM}) sigaction(number, &action, nullptr);
  if (signal(SIGHUP, SIG_IGN) != SIG_IGN) sigaction(SIGHUP, &action, nullptr);  // unless it runs under nohup
}

class Process final : public replicator::ThreadEnvironment {
 public:
  // By default glibc raises these limits to the largest block that was freed, and then keeps that much for each thread.
  Process() {
    constexpr int kLargeBlockBytes = 1 << 20;
    mallopt(M_MMAP_THRESHOLD, kLargeBlockBytes);
    mallopt(M_TRIM_THRESHOLD, 4 * kLargeBlockBytes);
  }
  void release_memory() override { malloc_trim(0); }
  int64_t now_ms() override { return clock_ms<std::chrono::steady_clock>(); }
  Status sleep(int64_t ms) override {
    if (!interrupted) std::this_thread::sleep_for(std::chrono::milliseconds(ms));
    return interrupted.exchange(false) ? Status(Code::kCancelled, "interrupted") : Status();
  }
  uint64_t random() override {
    std::random_device device;
    return std::uniform_int_distribution<uint64_t>(1)(device);
  }
  void log(const std::string& message) override {
    fprintf(stderr, "%s %s\n", format_rfc3339(Timestamp::from_ms(unix_ms())).c_str(), message.c_str());
  }
};

}  // namespace fairlead::ctl
