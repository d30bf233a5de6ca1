#include "server/node/group_commit.h"

#include <algorithm>
#include <utility>

namespace fairlead::node {
namespace {

// A score rises by its weight with each event and otherwise falls by 1. So the delay starts if more than a fifth of the
// proposals overlap, and is suspended if more than a third of the delays are misses.
constexpr int kOverlapWeight = 4, kOverlapThreshold = 32;
constexpr int kMissWeight = 2, kMissThreshold = 6;
constexpr io::Nanos kSuspensionMin = 50 * io::kMillisecond, kSuspensionMax = 3 * io::kSecond;
// The lowest latency is forgotten after one or two periods, because a new leader or a slower link can raise it for good.
constexpr io::Nanos kLowestLatencyPeriod = 10 * io::kSecond;
constexpr int kAveragedLatencies = 16;
constexpr int kSpacingPerQueueing = 3;

}  // namespace

void GroupCommit::add(size_t bytes, bool overlaps, bool urgent) {
  if (batch_.entries == 0)
    batch_.first_arrival = loop_.now();
  else
    batch_.longest_gap = std::max(batch_.longest_gap, loop_.now() - batch_.last_arrival);
  ++batch_.entries;
  batch_.bytes += bytes;
  batch_.urgent |= urgent;
  batch_.last_arrival = loop_.now();
  overlap_score_ = std::clamp(overlap_score_ + (overlaps ? kOverlapWeight : -1), 0, 2 * kOverlapThreshold);
}

bool GroupCommit::should_wait(size_t in_flight) {
  if (batch_.entries == 0) return false;  // only retries are queued
  const io::Nanos now = loop_.now(), spacing = std::min(interval_, kSpacingPerQueueing * queueing_);
  // The deadline stays as it is, because only its timer guarantees another iteration.
  if (batch_.timer == 0) batch_.deadline = std::min(submitted_at_ + 2 * spacing, batch_.first_arrival + interval_);
  const bool enabled = overlap_score_ >= kOverlapThreshold && now >= suspended_until_;
  const bool full = batch_.entries >= std::max(kGroupCommitEntries, in_flight) || batch_.bytes >= kGroupCommitBytes;
  const bool ready = batch_.urgent || full || batch_.last_arrival >= submitted_at_ + spacing;
  if (enabled && !ready && now < batch_.deadline) {
    if (batch_.timer == 0) batch_.timer = loop_.add_timer(batch_.deadline, [] {});
    return true;
  }
  if (batch_.timer != 0) end_delay(std::max(batch_.longest_gap, now - batch_.last_arrival) > spacing / 4 * 3);
  batch_ = {};
  submitted_at_ = now;
  return false;
}

void GroupCommit::add_latency(io::Nanos latency) {
  timed_id_ = 0;
  if (loop_.now() >= period_end_) {
    previous_lowest_latency_ = std::exchange(lowest_latency_, INT64_MAX);
    period_end_ = loop_.now() + kLowestLatencyPeriod;
  }
  lowest_latency_ = std::min(lowest_latency_, latency);
  // A single long stall, such as an election, must not decide the average.
  const io::Nanos excess = std::min(latency - std::min(lowest_latency_, previous_lowest_latency_), 2 * interval_);
  queueing_ += (excess - queueing_) / kAveragedLatencies;
}

void GroupCommit::end_delay(bool missed) {
  loop_.cancel_timer(batch_.timer);
  ++stats_.delayed;
  stats_.misses += missed;
  miss_score_ = std::max(0, miss_score_ + (missed ? kMissWeight : -1));
  if (miss_score_ == 0) backoff_ -= backoff_ / 16;
  if (miss_score_ < kMissThreshold) return;
  miss_score_ = kMissThreshold - kMissWeight;  // one miss right after the suspension renews it
  backoff_ = std::clamp(2 * backoff_, kSuspensionMin, kSuspensionMax);
  suspended_until_ = loop_.now() + backoff_;
}

}  // namespace fairlead::node
