// Decides whether queued proposals wait for more. A batch costs a sync, messages and wakeups on every member, which is
// as much CPU time as dozens of small writes (docs/decisions/0032-pauses-and-group-commit.md).
//
// A batch waits only while writes overlap and queue for a CPU or a disk somewhere in the cluster. That shows as a commit
// latency above the lowest recent one. The spacing of batches grows with this excess, up to the configured interval.
//
// A small batch is submitted by the first proposal that arrives one spacing after the previous batch, or else by a timer.
// The delay is a miss if proposals stopped arriving, because the clients are then probably all waiting for responses.
// Repeated misses suspend the delay, with exponential backoff.
#pragma once

#include <cstddef>
#include <cstdint>

#include "server/io/io.h"

namespace fairlead::node {

// A batch of either size is submitted at once. While more than this number of proposals are in flight, the batch waits
// until it has as many, so that one half of the clients is served while the other half sends.
constexpr size_t kGroupCommitEntries = 32;
constexpr size_t kGroupCommitBytes = 256 << 10;

struct GroupCommitStats {
  uint64_t delayed = 0;  // batches
  uint64_t misses = 0;
};

class GroupCommit {
 public:
  // The interval is the longest delay, and 0 disables it.
  GroupCommit(io::Loop& loop, io::Nanos interval, GroupCommitStats& stats)
      : loop_(loop), interval_(interval), stats_(stats) {}

  // Records a new proposal. `overlaps` is whether an earlier one is still pending. An urgent one is never delayed.
  void add(size_t bytes, bool overlaps, bool urgent);
  // Called in every iteration in which proposals could be submitted. If it returns true, they stay queued, and the loop
  // is woken up at their deadline. `in_flight` is the number of submitted proposals that are not yet applied.
  bool should_wait(size_t in_flight);
  // Proposals have increasing IDs. The latency of one batch at a time is measured, up to its last proposal.
  void on_submitted(uint64_t last_id) {
    if (timed_id_ != 0) return;
    timed_id_ = last_id;
    timed_since_ = loop_.now();
  }
  void on_applied(uint64_t id) {
    if (timed_id_ != 0 && id >= timed_id_) add_latency(loop_.now() - timed_since_);
  }

 private:
  struct Batch {
    size_t entries = 0;
    size_t bytes = 0;
    bool urgent = false;
    io::Nanos first_arrival = 0;
    io::Nanos last_arrival = 0;
    io::Nanos deadline = 0;
    io::Nanos longest_gap = 0;  // between two arrivals
    io::TimerId timer = 0;      // set if the batch was delayed
  };
  void add_latency(io::Nanos latency);
  void end_delay(bool missed);

  io::Loop& loop_;
  const io::Nanos interval_;
  GroupCommitStats& stats_;
  Batch batch_;
  io::Nanos submitted_at_ = 0;
  uint64_t timed_id_ = 0;
  io::Nanos timed_since_ = 0;
  io::Nanos lowest_latency_ = INT64_MAX;           // in the current period
  io::Nanos previous_lowest_latency_ = INT64_MAX;  // in the period before it
  io::Nanos period_end_ = 0;
  io::Nanos queueing_ = 0;  // the moving average of the latency above the lowest one
  int overlap_score_ = 0;
  int miss_score_ = 0;
  io::Nanos backoff_ = 0;
  io::Nanos suspended_until_ = 0;
};

}  // namespace fairlead::node
