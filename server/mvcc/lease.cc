#include "server/mvcc/lease.h"

#include <algorithm>
#include <utility>

#include "base/planted.h"

namespace fairlead::mvcc {

int64_t min_ttl(int64_t election_timeout_ms) { return (3 * election_timeout_ms / 2 + 999) / 1000; }

int64_t granted_ttl(int64_t requested_ttl, int64_t min) { return std::max(requested_ttl, min); }

void LeaseClock::schedule(int64_t id, Lease& lease, int64_t expiry_ms) {
  expiries_.set(lease.expiry, id, expiry_ms, lease.full_ttl() * 1000);
}

// As etcd: a lease that has no more than the interval left is not worth one.
int64_t LeaseClock::checkpoint_after_ms(const Lease& lease) const {
  if (checkpoint_mode_ == LeaseCheckpoints::kNever || PLANTED(kAbandonedLeaseRestarts)) return Deadlines::kNever;
  int64_t interval_ms = checkpoint_interval_ms_;
  if (checkpoint_mode_ == LeaseCheckpoints::kAfterHalfTtl) {
    const bool is_late = lease.checkpointed_ttl > 0 || PLANTED(kRenewedLeaseCheckpointed);
    interval_ms = is_late ? std::max<int64_t>(lease.ttl * 1000 / 8, 1000) : lease.ttl * 1000 / 2;
  }
  return interval_ms != 0 && lease.full_ttl() * 1000 > interval_ms ? interval_ms : Deadlines::kNever;
}

bool LeaseClock::count_checkpoint(Lease& lease) const {
  if (checkpoint_mode_ != LeaseCheckpoints::kAfterHalfTtl || PLANTED(kLeaseCheckpointsUnbounded)) return true;
  if (lease.last_checkpoint <= checkpoints_before_promotion_) lease.checkpoints = 0;
  if (lease.checkpoints == kCheckpointsPerLeaseMax) return false;
  ++lease.checkpoints;
  return true;
}

void LeaseClock::plan_checkpoint(int64_t id, Lease& lease, int64_t now_ms) {
  int64_t after_ms = checkpoint_after_ms(lease);
  if (after_ms == Deadlines::kNever) return checkpoints_.erase(lease.checkpoint);
  checkpoints_.set(lease.checkpoint, id, now_ms + after_ms, after_ms);
}

void LeaseClock::set_checkpoints(LeaseCheckpoints mode, int64_t interval_ms) {
  checkpoint_mode_ = mode;
  checkpoint_interval_ms_ = interval_ms;
}

void LeaseClock::granted(int64_t id, int64_t ttl, int64_t now_ms) {
  Lease& lease = leases_[id];
  lease.ttl = ttl;
  schedule(id, lease, now_ms + ttl * 1000);
  plan_checkpoint(id, lease, now_ms);
}

void LeaseClock::revoked(int64_t id) {
  auto it = leases_.find(id);
  if (it == leases_.end()) return;
  expiries_.erase(it->second.expiry);
  checkpoints_.erase(it->second.checkpoint);
  leases_.erase(it);
}

void LeaseClock::checkpointed(int64_t id, int64_t remaining_ttl, int64_t now_ms) {
  auto it = leases_.find(id);
  if (it == leases_.end()) return;
  it->second.checkpointed_ttl = remaining_ttl;
  schedule(id, it->second, expiries_.deadline_ms(it->second.expiry));  // for the next promote()
  plan_checkpoint(id, it->second, now_ms);
}

void LeaseClock::settle_checkpoints(uint64_t total) { checkpoints_settled_ = std::max(checkpoints_settled_, total); }

void LeaseClock::clear() {
  leases_.clear();
  expiries_ = {};
  checkpoints_ = {};
  is_primary_ = false;
}

void LeaseClock::promote(int64_t now_ms, int64_t extend_ms) {
  demote();
  is_primary_ = true;
  expiries_.restart(now_ms + extend_ms);
  checkpoints_.restart(now_ms);
  checkpoints_before_promotion_ = checkpoints_total_;
}

void LeaseClock::demote() {
  is_primary_ = false;
  ++epoch_;
  settle_checkpoints(checkpoints_total_);  // the next promote() follows an entry of a later term
}

LeaseClock::Renewal LeaseClock::renew(int64_t id, int64_t now_ms) {
  if (!is_primary_) return {Renewal::State::kNotLeader, 0};
  auto it = leases_.find(id);
  if (it == leases_.end()) return {Renewal::State::kNotFound, 0};
  Lease& lease = it->second;
  if (revoking(lease)) return {Renewal::State::kRevoking, 0};
  if ((lease.checkpointed_ttl > 0 || lease.last_checkpoint > checkpoints_settled_) && !PLANTED(kLeaseRestKept))
    return {Renewal::State::kCheckpointed, 0};
  schedule(id, lease, now_ms + lease.ttl * 1000);
  plan_checkpoint(id, lease, now_ms);
  return {Renewal::State::kRenewed, lease.ttl};
}

void LeaseClock::postpone(int64_t id, int64_t now_ms) {
  const auto it = leases_.find(id);
  if (!is_primary_ || it == leases_.end() || revoking(it->second)) return;
  schedule(id, it->second, std::max(expiries_.deadline_ms(it->second.expiry), now_ms + it->second.ttl * 1000));
  plan_checkpoint(id, it->second, now_ms);
}

std::vector<int64_t> LeaseClock::due(int64_t now_ms, size_t max) {
  std::vector<int64_t> ids;
  while (is_primary_ && ids.size() < max && expiries_.first().ms <= now_ms) {
    int64_t id = ids.emplace_back(expiries_.first().id);
    Lease& lease = leases_.at(id);
    lease.revoke_repeated = revoking(lease);
    lease.revoking_in = epoch_;
    schedule(id, lease, now_ms + kRevokeRetryMs);
  }
  return ids;
}

void LeaseClock::revoke_failed(int64_t id, int64_t now_ms) {
  auto it = leases_.find(id);
  if (it == leases_.end() || !revoking(it->second)) return;
  if (!it->second.revoke_repeated) it->second.revoking_in = 0;
  schedule(id, it->second, now_ms);
}

int64_t LeaseClock::next_due_ms() const {
  return is_primary_ && !leases_.empty() ? std::min(expiries_.first().ms, checkpoints_.first().ms) : -1;
}

int64_t LeaseClock::remaining_ttl(int64_t id, int64_t now_ms) const {
  auto it = leases_.find(id);
  if (it == leases_.end()) return -1;
  if (!is_primary_) return it->second.ttl;
  if (revoking(it->second)) return 0;
  return std::max<int64_t>(0, expiries_.deadline_ms(it->second.expiry) - now_ms) / 1000;
}

std::vector<int64_t> LeaseClock::by_expiry() const {
  std::vector<std::pair<int64_t, int64_t>> order;
  order.reserve(leases_.size());
  for (const auto& [id, lease] : leases_) order.emplace_back(expiries_.deadline_ms(lease.expiry), id);
  std::sort(order.begin(), order.end());
  std::vector<int64_t> ids;
  ids.reserve(order.size());
  for (const auto& entry : order) ids.push_back(entry.second);
  return ids;
}

std::vector<std::pair<int64_t, int64_t>> LeaseClock::to_checkpoint(int64_t now_ms, size_t max) {
  std::vector<std::pair<int64_t, int64_t>> out;
  // After a change of leader all leases are due at once, also those that need no checkpoint.
  size_t skipped = 0;
  while (is_primary_ && out.size() < max && skipped < kCheckpointsSkippedMax && checkpoints_.first().ms <= now_ms) {
    int64_t id = checkpoints_.first().id;
    Lease& lease = leases_.at(id);
    int64_t left = (expiries_.deadline_ms(lease.expiry) - now_ms + 999) / 1000;
    bool expired = revoking(lease) || left <= 0;
    if (expired) {
      checkpoints_.set(lease.checkpoint, id, Deadlines::kNever, checkpoint_after_ms(lease));
    } else {
      plan_checkpoint(id, lease, now_ms);  // should this one fail
    }
    if (expired || left >= lease.full_ttl() || !count_checkpoint(lease)) {
      ++skipped;
      continue;
    }
    lease.last_checkpoint = ++checkpoints_total_;
    out.emplace_back(id, left);
  }
  return out;
}

}  // namespace fairlead::mvcc
