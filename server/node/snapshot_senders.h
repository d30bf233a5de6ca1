// Sends snapshots to other members, at most one per member at a time (snapshot_protocol.h).
#pragma once

#include <map>
#include <memory>
#include <optional>

#include "server/node/checkpointer.h"
#include "server/node/replica.h"

namespace fairlead::node {

// How long the log is kept for a member without progress. It covers building the key index of a large snapshot.
constexpr io::Nanos kCatchUpIdleTimeout = 120 * io::kSecond;

class SnapshotSenders {
 public:
  SnapshotSenders(Replica& replica, Checkpointer& checkpointer) : replica_(replica), checkpointer_(checkpointer) {}

  // The outcome is reported to Raft asynchronously.
  void send(MemberId to);
  // Returns the index after which the log is needed by members that receive a snapshot or catch up after one. Returns
  // nothing if the log exceeds `log_bytes_max`. Called after each checkpoint.
  std::optional<Index> oldest_needed(uint64_t log_bytes_max);
  void close() { senders_.clear(); }

 private:
  class Sender;
  struct CatchUp {
    Index reached;  // the snapshot's index, later the member's match index
    io::Nanos progress_at = 0;
  };
  std::optional<raft::MemberProgress> progress_of(MemberId member) const;
  bool update(MemberId member, CatchUp& catch_up) const;  // returns whether the log should still be kept
  // Charges the bytes to the rate limit that all senders share. Returns how long to wait before sending them.
  io::Nanos throttle(uint64_t bytes);

  Replica& replica_;
  Checkpointer& checkpointer_;
  std::map<MemberId, std::shared_ptr<Sender>> senders_;
  std::map<MemberId, CatchUp> catching_up_;
  io::Nanos rate_used_until_ = 0;  // the bytes charged so far use up the rate limit until this time
};

}  // namespace fairlead::node
