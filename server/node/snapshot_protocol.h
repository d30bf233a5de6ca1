// The protocol for sending a snapshot to a member that has fallen behind the leader's log. The sender offers its
// manifest (the list of its data files), and the receiver requests the files piece by piece over a dedicated
// connection. This provides flow control and lets a transfer resume. If the manifest changes, files with unchanged
// hashes are kept. Each frame has a type, a head of short fields, and an optional body:
//   sender   -> offer   head: applied index and term, sender's term; body: the manifest without member-local fields
//   receiver -> want    head: file, offset; several at once, served in order
//   sender   -> piece   head: file, offset; body: at most kPieceBytes
//   receiver -> done    head: applied index     (installed and durable)
//   receiver -> no      head: reason; its commit index if it does not need the snapshot, otherwise 0
//
// Runs on the event loop. A member receives one snapshot at a time, with at most kPiecesInFlight pieces requested but
// not yet written. A transfer fails after kSnapshotIdleTimeout without progress.
#pragma once

#include <memory>
#include <string>

#include "base/codec.h"
#include "server/peer/channel.h"

namespace fairlead::node {

constexpr size_t kPieceBytes = 256 << 10;
constexpr size_t kPiecesInFlight = 8;
constexpr io::Nanos kSnapshotIdleTimeout = 30 * io::kSecond;
constexpr int kDamagedFilesMax = 2;  // After this many damaged files, the receiver blames the sender's disk and stops.

enum SnapshotFrame : uint8_t { kOffer = peer::kFrameFirstFree, kWant, kPiece, kDone, kNo };

inline std::string snapshot_head(uint64_t a, uint64_t b) {  // encodes a frame head, such as file and offset
  std::string out;
  put_fixed(out, a);
  put_fixed(out, b);
  return out;
}

// Defers destruction, because the channel may be running one of its callbacks.
inline void close_later(io::Loop& loop, std::unique_ptr<peer::Channel> channel) {
  if (!channel) return;
  channel->abandon();
  std::shared_ptr<peer::Channel> dead(channel.release());
  loop.post([dead] {});
}

}  // namespace fairlead::node
