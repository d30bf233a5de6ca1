#include "server/limits/rate_limiter.h"

namespace fairlead::limits {

Status RateLimiter::admit(std::string_view user) {
  constexpr io::Nanos kLogInterval = 10 * io::kSecond;
  auto rule = rates_.find(user);
  if (rule == rates_.end()) rule = rates_.find("*");
  if (rule == rates_.end() || user.empty()) return {};
  auto bucket = buckets_.find(user);
  if (bucket == buckets_.end()) {
    if (buckets_.size() >= kRateLimitedUsersMax) buckets_.clear();
    bucket = buckets_.emplace(user, io::RateLimit()).first;
  }
  const Rate& rate = rule->second;
  const io::Nanos now = world_.loop->now();
  if (bucket->second.allow(now, rate.per_second, rate.burst)) return {};
  ++exceeded_;
  if (now >= next_log_) {
    next_log_ = now + kLogInterval;
    world_.log->warn(rate.enforced ? "rejected a request because its user has exceeded the rate limit"
                                   : "accepted a request above the rate limit of its user, because the mode is report",
                     {{"user-name", user}, {"requests-per-second", rate.per_second}});
  }
  return rate.enforced ? node::err_too_many_requests().with_reason("RATE_LIMIT_EXCEEDED") : Status();
}

}  // namespace fairlead::limits
