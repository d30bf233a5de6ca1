// Leases, the leader's part: when they end. The replicated part (which leases exist, their TTL, their keys) is the
// keyspace's; this is the clock beside it, kept by every member and primary only on the leader.
//
// Time is passed in: milliseconds of any monotonic clock, never going back. A new leader starts every lease from its
// full TTL (or the checkpointed rest), so a change of leader can lengthen a lease, never shorten it.
//
// Checkpoints. What is left of a lease that runs long enough without a renewal (LeaseCheckpoints) is written through the
// log, so that a change of leader lengthens it by no more than that. A rest that is recorded, or may be soon, must be
// taken back through the log before a renewal counts: else the next leader would end a renewed lease too early.
//
// A lease whose revoke has been proposed is *revoking*: keepalives for it must wait for the outcome, because the revoke
// may already be committed. The outcome is revoked() or, when the proposal was dropped, revoke_failed().
#pragma once

#include <cstdint>
#include <map>
#include <utility>
#include <vector>

#include "base/codec.h"
#include "base/status.h"
#include "server/mvcc/deadlines.h"

namespace fairlead::mvcc {

constexpr int64_t kLeaseTtlMax = 9'000'000'000;  // seconds, etcd's
constexpr size_t kRevokesDueMax = 1000;          // a second, etcd's
constexpr int64_t kRevokeRetryMs = 3000;
constexpr size_t kCheckpointsSkippedMax = 1000;  // in one call of to_checkpoint()

// When the leader records the remaining TTL of a lease.
enum class LeaseCheckpoints : uint8_t {
  kNever,
  // Once half of the TTL has passed without a renewal, and then after each further eighth.
  kAfterHalfTtl,
  kPeriodic,  // etcd's feature gate LeaseCheckpoint
};
// With kAfterHalfTtl, a lease whose client always renews late stops costing entries after so many from one leader.
constexpr uint8_t kCheckpointsPerLeaseMax = 8;

// etcd: the smallest TTL granted is ceil(3 * election ticks / 2) in seconds.
int64_t min_ttl(int64_t election_timeout_ms);
// What a grant must carry through the log.
int64_t granted_ttl(int64_t requested_ttl, int64_t min_ttl);

// Converts between a lease ID and the ID of its record, which is big-endian so that records sort by lease ID.
inline std::string lease_record_id(int64_t lease) {
  std::string id;
  put_fixed(id, __builtin_bswap64(static_cast<uint64_t>(lease)));
  return id;
}
inline int64_t lease_of_record(std::string_view id) {
  return static_cast<int64_t>(__builtin_bswap64(load_fixed<uint64_t>(id.data())));
}

class LeaseClock {
 public:
  // Mirrors of the replicated state: call for every applied grant and revoke, and for every lease of a start.
  void granted(int64_t id, int64_t ttl, int64_t now_ms);
  void revoked(int64_t id);
  // Remembered for the next promote(); 0: the full TTL again.
  void checkpointed(int64_t id, int64_t remaining_ttl, int64_t now_ms);
  void clear();

  // Call this while there are no leases. The interval is for LeaseCheckpoints::kPeriodic.
  void set_checkpoints(LeaseCheckpoints mode, int64_t interval_ms = 0);

  // Becoming leader: every lease runs anew, and `extend_ms` longer, for the time without a leader. Losing it: nothing
  // expires any more, nothing is revoking. Both take constant time.
  void promote(int64_t now_ms, int64_t extend_ms = 0);
  void demote();
  bool is_primary() const { return is_primary_; }

  struct Renewal {
    // kCheckpointed: nothing changed; a checkpoint with a rest of 0 has to be applied first.
    enum class State : uint8_t { kRenewed, kNotFound, kRevoking, kNotLeader, kCheckpointed } state = State::kNotFound;
    int64_t ttl = 0;  // of a renewed one
  };
  Renewal renew(int64_t id, int64_t now_ms);
  // Restarts the timer for a renewal that cannot be confirmed yet. Unlike renew(), it promises nothing to the client.
  void postpone(int64_t id, int64_t now_ms);

  // Leases whose time is over, oldest expiry first, at most `max`; each is revoking from here on, and named again only
  // after revoke_failed() or kRevokeRetryMs.
  std::vector<int64_t> due(int64_t now_ms, size_t max = kRevokesDueMax);
  // A lease that was named twice stays revoking: the other revoke may still be committed.
  void revoke_failed(int64_t id, int64_t now_ms);
  // When due() or to_checkpoint() may have something, for a timer; -1: never.
  int64_t next_due_ms() const;

  // Whole seconds left, never below 0; -1: no such lease. The full TTL on a member that is not the primary.
  int64_t remaining_ttl(int64_t id, int64_t now_ms) const;
  std::vector<int64_t> by_expiry() const;  // ids, soonest first (ties: by id)
  // Leases whose checkpoint is due, with what is left of them in whole seconds, rounded up; at most `max`.
  std::vector<std::pair<int64_t, int64_t>> to_checkpoint(int64_t now_ms, size_t max);
  uint64_t checkpoints_total() const { return checkpoints_total_; }  // that to_checkpoint() has named
  // An entry was applied that had been proposed behind the first `total` checkpoints: none of them is on its way.
  void settle_checkpoints(uint64_t total);
  size_t size() const { return leases_.size(); }
  // The work done so far, in updates of the queues' nodes.
  uint64_t updates_total() const { return expiries_.updates_total() + checkpoints_.updates_total(); }

 private:
  struct Lease {
    int64_t ttl = 0;
    int64_t checkpointed_ttl = 0;  // 0: none
    Deadlines::Handle expiry = 0;  // while revoking: when to try again
    Deadlines::Handle checkpoint = 0;  // the next one
    uint64_t last_checkpoint = 0;      // checkpoints_total() with it
    uint64_t revoking_in = 0;          // an epoch
    bool revoke_repeated = false;
    uint8_t checkpoints = 0;  // by the leader that proposed last_checkpoint
    int64_t full_ttl() const { return checkpointed_ttl > 0 && checkpointed_ttl < ttl ? checkpointed_ttl : ttl; }
  };
  void schedule(int64_t id, Lease& lease, int64_t expiry_ms);
  void plan_checkpoint(int64_t id, Lease& lease, int64_t now_ms);
  int64_t checkpoint_after_ms(const Lease& lease) const;
  bool count_checkpoint(Lease& lease) const;  // Returns false if the lease has had too many.
  bool revoking(const Lease& lease) const { return lease.revoking_in == epoch_; }

  bool is_primary_ = false;
  uint64_t epoch_ = 1;  // ends with each demote()
  LeaseCheckpoints checkpoint_mode_ = LeaseCheckpoints::kNever;
  int64_t checkpoint_interval_ms_ = 0;
  uint64_t checkpoints_total_ = 0;
  uint64_t checkpoints_before_promotion_ = 0;
  uint64_t checkpoints_settled_ = 0;
  std::map<int64_t, Lease> leases_;
  // Followers keep these too, so that a new leader has nothing to build.
  Deadlines expiries_;
  Deadlines checkpoints_;
};

}  // namespace fairlead::mvcc
