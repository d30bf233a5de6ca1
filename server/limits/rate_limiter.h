// Limits how many requests each user may send to this member. Threads: event loop only.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "server/io/rate_limit.h"
#include "server/limits/limits.h"

namespace fairlead::limits {

constexpr size_t kRateLimitedUsersMax = 10'000;         // Above it, all users start again with a full burst.
constexpr io::Nanos kThrottledFor = 600 * io::kSecond;  // after a user's last request above its limit

class RateLimiter {
 public:
  struct Throttled {
    std::string user;
    uint64_t requests = 0;  // above the limit
    bool enforced = true;
  };

  explicit RateLimiter(const io::World& world) : world_(world) {}

  void set_rates(Rates rates) { rates_ = std::move(rates); }
  bool has_limits() const { return !rates_.empty(); }
  // Returns "too many requests" if the user has exceeded an enforced limit. Anonymous callers have no limit.
  Status admit(std::string_view user) { return take(user) ? Status() : exceed(user); }
  bool take(std::string_view user);      // returns whether a request is within the limit
  Status exceed(std::string_view user);  // records a request that is not
  bool enforces(std::string_view user) const;

  uint64_t exceeded() const { return exceeded_; }
  std::vector<Throttled> throttled() const;  // The users with the most requests above their limit come first.

 private:
  struct User {
    io::RateLimit bucket;
    uint64_t exceeded = 0;  // since the user was last not throttled
    io::Nanos throttled_until = 0;
    io::Nanos next_log = 0;
  };
  const Rate* rate_of(std::string_view user) const;
  User& state_of(std::string_view user);

  io::World world_;
  Rates rates_;
  std::map<std::string, User, std::less<>> users_;
  uint64_t exceeded_ = 0;
  io::RateLimit log_lines_;
};

}  // namespace fairlead::limits
