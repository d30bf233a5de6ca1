// Sends snapshots to other members, at most one per member at a time (snapshot_protocol.h).
#pragma once

#include <map>
#include <memory>
#include <optional>

#include "server/node/checkpointer.h"
#include "server/node/replica.h"

namespace fairlead::node {

class SnapshotSenders {
 public:
  SnapshotSenders(Replica& replica, Checkpointer& checkpointer) : replica_(replica), checkpointer_(checkpointer) {}

  // The outcome is reported to Raft asynchronously.
  void send(MemberId to);
  std::optional<Index> oldest_in_flight() const;  // the applied index of the oldest snapshot being sent
  void close() { senders_.clear(); }

 private:
  class Sender;
  // Charges the bytes to the rate limit that all senders share. Returns how long to wait before sending them.
  io::Nanos throttle(uint64_t bytes);

  Replica& replica_;
  Checkpointer& checkpointer_;
  std::map<MemberId, std::shared_ptr<Sender>> senders_;
  io::Nanos rate_used_until_ = 0;  // the bytes charged so far use up the rate limit until this time
};

}  // namespace fairlead::node
