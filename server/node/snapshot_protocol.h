// A snapshot from the leader to a member that lags behind its log: files of a pinned manifest over a connection of
// their own, asked for piece by piece by the receiver, which makes the transfer flow-controlled and resumable: after a
// broken connection the receiver goes on where it was. Of another manifest it keeps the files with equal hashes.
//
//   sender   -> offer   head: applied, applied term, sender's term; body: shared manifest
//   receiver -> want    head: file, offset; several at once, answered in order
//   sender   -> piece   head: file, offset; body: at most kPieceBytes
//   receiver -> done    head: applied index     (installed and durable)
//   receiver -> no      head: reason; the index up to which it has all that is committed, if that is why, or 0
//
// Threads: the loop. Bounds: kPiecesInFlight pieces asked for or waiting to be written, kSnapshotIdleTimeout without
// progress, one snapshot received at a time.
#pragma once

#include <memory>
#include <string>

#include "base/codec.h"
#include "server/peer/channel.h"

namespace fairlead::node {

constexpr size_t kPieceBytes = 256 << 10;
constexpr size_t kPiecesInFlight = 8;
constexpr io::Nanos kSnapshotIdleTimeout = 30 * io::kSecond;
constexpr int kDamagedFilesMax = 2;  // of one offer: then the damage is the sender's, not the way's

enum SnapshotFrame : uint8_t { kOffer = peer::kFrameFirstFree, kWant, kPiece, kDone, kNo };

inline std::string snapshot_head(uint64_t a, uint64_t b) {
  std::string out;
  put_fixed(out, a);
  put_fixed(out, b);
  return out;
}

// The channel may be inside one of its callbacks.
inline void close_later(io::Loop& loop, std::unique_ptr<peer::Channel> channel) {
  if (!channel) return;
  channel->abandon();
  std::shared_ptr<peer::Channel> dead(channel.release());
  loop.post([dead] {});
}

}  // namespace fairlead::node
