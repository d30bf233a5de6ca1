// Limits how many requests each user may send to this member. Threads: event loop only.
#pragma once

#include <map>
#include <string>

#include "server/io/rate_limit.h"
#include "server/limits/limits.h"

namespace fairlead::limits {

constexpr size_t kRateLimitedUsersMax = 10'000;  // Above it, all users start again with a full burst.

class RateLimiter {
 public:
  explicit RateLimiter(const io::World& world) : world_(world) {}

  void set_rates(Rates rates) { rates_ = std::move(rates); }
  bool has_limits() const { return !rates_.empty(); }
  // Returns "too many requests" if the user has exceeded an enforced limit. Anonymous callers have no limit.
  Status admit(std::string_view user);
  uint64_t exceeded() const { return exceeded_; }

 private:
  io::World world_;
  Rates rates_;
  std::map<std::string, io::RateLimit, std::less<>> buckets_;
  uint64_t exceeded_ = 0;
  io::Nanos next_log_ = 0;
};

}  // namespace fairlead::limits
