// A backoff with its own random numbers for the jitter. Deterministic from its seed.
#pragma once

#include <chrono>
#include <cstdint>
#include <random>

#include "base/backoff.h"

namespace fairlead::kube {

struct BackoffOptions {
  std::chrono::milliseconds first{100};
  std::chrono::milliseconds max{30'000};
};

// Not thread-safe.
class Backoff {
 public:
  Backoff(BackoffOptions options, uint64_t seed) : backoff_(options.first, options.max), random_(seed) {}

  std::chrono::milliseconds next() { return backoff_.next_with_jitter(random_()); }
  void reset() { backoff_.reset(); }
  int64_t failures() const { return backoff_.failures(); }

 private:
  fairlead::Backoff<std::chrono::milliseconds> backoff_;
  std::mt19937_64 random_;
};

}  // namespace fairlead::kube
