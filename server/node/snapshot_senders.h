// Snapshots on their way to other members, one to each at most (snapshot_protocol.h).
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

  // Raft hears the outcome, never inside the call.
  void send(MemberId to);
  std::optional<Index> oldest_in_flight() const;  // its applied index
  void close() { senders_.clear(); }

 private:
  class Sender;
  // Takes the bytes from the rate that all senders share. Returns how long they have to wait.
  io::Nanos throttle(uint64_t bytes);

  Replica& replica_;
  Checkpointer& checkpointer_;
  std::map<MemberId, std::shared_ptr<Sender>> senders_;
  io::Nanos rate_used_until_ = 0;
};

}  // namespace fairlead::node
