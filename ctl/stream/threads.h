// The threads of a real process. The simulator has its own, of which only one runs at a time.
#pragma once

#include <algorithm>
#include <chrono>
#include <thread>

#include "ctl/stream/cluster.h"

namespace fairlead::replicator {

class ThreadEnvironment : public Environment {
 public:
  void wait(int64_t ms, const std::function<bool()>& condition) override {
    constexpr int64_t kPollMs = 25;
    const auto start = std::chrono::steady_clock::now();
    for (int64_t left = ms; left > 0 && !(condition && condition());) {
      std::this_thread::sleep_for(std::chrono::milliseconds(condition ? std::min(left, kPollMs) : left));
      left = ms - (std::chrono::steady_clock::now() - start) / std::chrono::milliseconds(1);
    }
  }

  std::unique_ptr<Thread> spawn(std::function<void()> main) override {
    struct Joining final : Thread {
      std::jthread thread;
    };
    auto joining = std::make_unique<Joining>();
    joining->thread = std::jthread(std::move(main));
    return joining;
  }
};

}  // namespace fairlead::replicator
