// Decides when an archiver lists its archive. Object stores charge for listings, so an idle archive is listed rarely.
#pragma once

#include <algorithm>
#include <cstdint>
#include <utility>

namespace fairlead::archive {

// Its times are monotonic.
class CheckSchedule {
 public:
  int64_t next_at() const { return next_at_; }
  void check_at(int64_t time) { next_at_ = time; }
  void on_checked(int64_t now, int64_t interval_ms) {
    checked_at_ = now;
    next_at_ = now + interval_ms;
  }
  void on_activity() { quiet_checks_ = 0; }

  // Call this from next_at() on. `activity` is a counter that changes with the archive.
  bool is_due(int64_t now, uint64_t activity) {
    constexpr int kQuietChecksBeforeIdle = 3;  // Merging and the removal of the parts each take one.
    constexpr int64_t kIdleIntervalMaxMs = 300'000, kChecksPerIdleCheck = 30;
    if (std::exchange(activity_, activity) != activity) on_activity();
    if (quiet_checks_ >= kQuietChecksBeforeIdle)
      return now - checked_at_ >= std::min(kChecksPerIdleCheck * (next_at_ - checked_at_), kIdleIntervalMaxMs);
    ++quiet_checks_;
    return true;
  }

 private:
  int64_t checked_at_ = 0, next_at_ = 0;
  uint64_t activity_ = 0;
  int quiet_checks_ = 0;
};

}  // namespace fairlead::archive
