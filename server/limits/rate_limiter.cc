#include "server/limits/rate_limiter.h"

#include <algorithm>

namespace fairlead::limits {

const Rate* RateLimiter::rate_of(std::string_view user) const {
  auto rule = rates_.find(user);
  if (rule == rates_.end()) rule = rates_.find("*");
  return rule == rates_.end() || user.empty() ? nullptr : &rule->second;
}

RateLimiter::User& RateLimiter::state_of(std::string_view user) {
  if (const auto known = users_.find(user); known != users_.end()) return known->second;
  if (users_.size() >= kRateLimitedUsersMax) users_.clear();
  return users_.emplace(user, User()).first->second;
}

bool RateLimiter::take(std::string_view user) {
  const Rate* rate = rate_of(user);
  return rate == nullptr || state_of(user).bucket.allow(world_.loop->now(), rate->per_second, rate->burst);
}

bool RateLimiter::enforces(std::string_view user) const {
  const Rate* rate = rate_of(user);
  return rate != nullptr && rate->enforced;
}

Status RateLimiter::exceed(std::string_view user) {
  constexpr io::Nanos kLogInterval = 10 * io::kSecond;
  constexpr uint32_t kLogLinesPerSecond = 1, kLogLinesBurst = 100;
  const Rate* rate = rate_of(user);
  if (rate == nullptr) return {};
  const io::Nanos now = world_.loop->now();
  User& state = state_of(user);
  ++exceeded_;
  state.exceeded = now < state.throttled_until ? state.exceeded + 1 : 1;
  state.throttled_until = now + kThrottledFor;
  if (now >= state.next_log && log_lines_.allow(now, kLogLinesPerSecond, kLogLinesBurst)) {
    state.next_log = now + kLogInterval;
    world_.log->warn(rate->enforced ? "rejected a request because its user has exceeded the rate limit"
                                    : "accepted a request above the rate limit of its user, because the mode is report",
                     {{"user-name", user}, {"requests-per-second", rate->per_second}});
  }
  return rate->enforced ? node::err_too_many_requests().with_reason("RATE_LIMIT_EXCEEDED") : Status();
}

std::vector<RateLimiter::Throttled> RateLimiter::throttled() const {
  std::vector<Throttled> found;
  for (const auto& [user, state] : users_)
    if (world_.loop->now() < state.throttled_until && rate_of(user) != nullptr)
      found.push_back({user, state.exceeded, enforces(user)});
  std::ranges::stable_sort(found, std::greater(), &Throttled::requests);
  return found;
}

}  // namespace fairlead::limits
