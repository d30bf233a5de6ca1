// Exponential backoff. It has no clock and no source of randomness: it only computes how long to wait.
#pragma once

#include <algorithm>
#include <cstdint>

namespace fairlead {

// `Duration` is an integer or a std::chrono::duration.
template <typename Duration>
class Backoff {
 public:
  constexpr Backoff(Duration first, Duration max) : first_(first), max_(max) {}

  // Returns the first delay, and then twice the previous one, up to the maximum.
  Duration next() {
    ++failures_;
    return last_ = std::min<Duration>(failures_ == 1 ? first_ : last_ * 2, max_);
  }
  // Returns between half and all of next(), so that clients that failed together do not retry together.
  Duration next_with_jitter(uint64_t random) {
    constexpr int kSteps = 1024;
    const Duration half = next() / 2;
    return last_ - half + half * static_cast<int>(random % (kSteps + 1)) / kSteps;
  }
  void reset() { *this = Backoff(first_, max_); }
  void set_max(Duration max) { max_ = max; }

  Duration last() const { return last_; }  // the last delay without jitter, or zero after a reset
  int64_t failures() const { return failures_; }

 private:
  Duration first_, max_, last_{};
  int64_t failures_ = 0;
};

}  // namespace fairlead
