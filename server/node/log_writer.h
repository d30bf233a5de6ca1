// Connects Raft to the WAL. It submits writes, reports when they are durable, and reads entries for lagging followers.
#pragma once

#include <deque>
#include <utility>

#include "server/node/replica.h"

namespace fairlead::node {

class LogWriter {
 public:
  explicit LogWriter(Replica& replica) : replica_(replica) {}

  void submit(const raft::Ready& ready);
  void on_durable(raft::WriteSeq upto);  // all writes up to this sequence number are synced
  void read_old_entries(const raft::ReadLogRequest& request);
  void tick();  // keeps this member from campaigning while a write is pending for more than an election timeout
  bool pending() const { return !in_flight_.empty(); }
  uint64_t completed() const { return completed_; }  // counts the calls of on_durable()

 private:
  Replica& replica_;                                            // this member's Raft node, storage and state machine
  std::deque<std::pair<raft::WriteSeq, io::Nanos>> in_flight_;  // unsynced writes and when each was submitted
  uint64_t completed_ = 0;
};

}  // namespace fairlead::node
