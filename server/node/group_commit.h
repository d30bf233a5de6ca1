// Decides whether queued proposals wait for more. A batch costs a sync, messages and wakeups on every member, which is
// as much CPU time as dozens of small writes (docs/decisions/0032-pauses-and-group-commit.md).
//
// While writes overlap, a small batch is submitted by the first proposal that arrives at least one interval after the
// previous batch, or after two intervals. The delay is a miss if proposals stopped arriving, because the clients are
// then probably all waiting for responses. Repeated misses suspend the delay, with exponential backoff.
#pragma once

#include <cstddef>
#include <cstdint>

#include "server/io/io.h"

namespace fairlead::node {

// A batch of this size is submitted at once.
constexpr size_t kGroupCommitEntries = 32;
constexpr size_t kGroupCommitBytes = 256 << 10;

struct GroupCommitStats {
  uint64_t delayed = 0;  // batches
  uint64_t misses = 0;
};

class GroupCommit {
 public:
  // An interval of 0 disables the delay.
  GroupCommit(io::Loop& loop, io::Nanos interval, GroupCommitStats& stats)
      : loop_(loop), interval_(interval), stats_(stats) {}

  // Records a new proposal. `overlaps` is whether an earlier one is still pending. An urgent one is never delayed.
  void add(size_t bytes, bool overlaps, bool urgent);
  // Called in every iteration in which proposals could be submitted. If it returns true, they stay queued, and the loop
  // is woken up at their deadline.
  bool should_wait();

 private:
  struct Batch {
    size_t entries = 0;
    size_t bytes = 0;
    bool urgent = false;
    io::Nanos last_arrival = 0;
    io::Nanos longest_gap = 0;  // between two arrivals
    io::TimerId timer = 0;      // set if the batch was delayed
  };
  void end_delay(bool missed);

  io::Loop& loop_;
  const io::Nanos interval_;
  GroupCommitStats& stats_;
  Batch batch_;
  io::Nanos submitted_at_ = 0;
  int overlap_score_ = 0;
  int miss_score_ = 0;
  io::Nanos backoff_ = 0;
  io::Nanos suspended_until_ = 0;
};

}  // namespace fairlead::node
