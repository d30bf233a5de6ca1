#include "server/node/group_commit.h"

#include <algorithm>

namespace fairlead::node {
namespace {

// A score rises by its weight with each event and otherwise falls by 1. So the delay starts if more than a fifth of the
// proposals overlap, and is suspended if more than a third of the delays are misses.
constexpr int kOverlapWeight = 4, kOverlapThreshold = 32;
constexpr int kMissWeight = 2, kMissThreshold = 6;
constexpr io::Nanos kSuspensionMin = 50 * io::kMillisecond, kSuspensionMax = 3 * io::kSecond;

}  // namespace

void GroupCommit::add(size_t bytes, bool overlaps, bool urgent) {
  if (batch_.entries > 0) batch_.longest_gap = std::max(batch_.longest_gap, loop_.now() - batch_.last_arrival);
  ++batch_.entries;
  batch_.bytes += bytes;
  batch_.urgent |= urgent;
  batch_.last_arrival = loop_.now();
  overlap_score_ = std::clamp(overlap_score_ + (overlaps ? kOverlapWeight : -1), 0, 2 * kOverlapThreshold);
}

bool GroupCommit::should_wait() {
  if (batch_.entries == 0) return false;  // only retries are queued
  const io::Nanos now = loop_.now(), deadline = submitted_at_ + 2 * interval_;
  const bool enabled = overlap_score_ >= kOverlapThreshold && now >= suspended_until_;
  const bool ready = batch_.urgent || batch_.entries >= kGroupCommitEntries || batch_.bytes >= kGroupCommitBytes ||
                     batch_.last_arrival >= submitted_at_ + interval_;
  if (enabled && !ready && now < deadline) {
    if (batch_.timer == 0) batch_.timer = loop_.add_timer(deadline, [] {});
    return true;
  }
  if (batch_.timer != 0) end_delay(!ready || batch_.longest_gap > interval_ / 4 * 3);
  batch_ = {};
  submitted_at_ = now;
  return false;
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
