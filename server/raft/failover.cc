#include "server/raft/failover.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "base/planted.h"

namespace fairlead::raft {
namespace {
constexpr uint32_t kStepsPerRank = 2;
}  // namespace

bool Candidacy::precedes(const Candidacy& other) const {
  return std::tie(last_term, last_index, other.id) > std::tie(other.last_term, other.last_index, id);
}

bool Failover::begin(MemberId leader) {
  if (debt_ticks_ > (kFailoverBurst - 1) * period_ticks_ && !PLANTED(kFailoverUnlimited)) {
    ++stats_.limited;
    return false;
  }
  ++stats_.started;
  attempt_ = {};
  attempt_.suspect = leader;
  attempt_.ticks_left = period_ticks_;
  return true;
}

void Failover::tick() {
  if (debt_ticks_ > 0) --debt_ticks_;
  if (active() && --attempt_.ticks_left == 0) end();
}

// Only elections count toward the limit, so that a flapping link cannot use it up.
void Failover::on_new_term() {
  if (std::exchange(attempt_.suspect, MemberId())) {
    debt_ticks_ += period_ticks_;
    ++stats_.elections;
  }
  // A vote is in progress. Another campaign would interrupt it if disks or links are slow.
  attempt_.best.reset();
  attempt_.wait_steps.reset();
}

void Failover::schedule(const Candidacy& self, uint32_t rank) {
  attempt_.best = self;
  attempt_.rank = rank;
  attempt_.wait_steps = attempt_.backoff_steps + rank * kStepsPerRank;
}

void Failover::step() {
  if (attempt_.wait_steps.value_or(0) > 0) --*attempt_.wait_steps;
}

bool Failover::take_due_campaign() {
  if (attempt_.wait_steps != 0U) return false;
  attempt_.backoff_steps = std::clamp(2 * attempt_.backoff_steps, 1U, period_ticks_ * kFailoverStepsPerTick);
  attempt_.wait_steps = attempt_.backoff_steps;
  return true;
}

bool Failover::support(const Candidacy& candidate) {
  if (attempt_.best && attempt_.best->precedes(candidate)) {
    // The sender would vote for this member, which therefore moves up by one rank and skips its backoff.
    const uint32_t steps = (std::max(attempt_.rank, 1U) - 1) * kStepsPerRank;
    if (attempt_.wait_steps) attempt_.wait_steps = std::min(*attempt_.wait_steps, steps);
    return false;
  }
  attempt_.best = candidate;
  attempt_.wait_steps.reset();
  return true;
}

}  // namespace fairlead::raft
