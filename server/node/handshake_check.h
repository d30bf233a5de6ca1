// Decides whether the process and the data behind a peer's handshake fit this member's. It is a pure function, and
// PeerGate acts on the result only if the peer is accepted.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "server/peer/hello.h"

namespace fairlead::node {

// Where the data of a member came from (docs/formats/timelines.md, "Peer handshake").
struct DataOrigin {
  enum class Kind : uint8_t {
    kUnreported,  // The member has a timeline that it was not restored to, or runs an older release.
    kEmpty,       // It has no timeline, and no key was ever written.
    kWritten,     // It has no timeline yet, but has keys.
    kRestored,
  };
  Kind kind = Kind::kUnreported;
  int64_t revision = 0;  // at which it was restored, or else the highest that it can have started from
  uint64_t hash = 0;     // of the restored data

  static DataOrigin of(const peer::Hello& hello);
};

// What this member has recorded about the peer, apart from the two handshakes.
struct PeerRecord {
  enum class OtherProcess : uint8_t { kNone, kSilent, kResponsive };

  StoreId applied_store;  // from the member list; 0 if the peer has not started
  StoreId logged_store;   // from entries that may not be applied yet; 0 if there is none
  bool ran_only_as_etcd = false;
  uint64_t newest_start = 0;                       // the highest start counter of the peer's data directory
  OtherProcess connected = OtherProcess::kNone;    // with the peer's member ID
  bool knows_missing_start = false;                // The peer knows a start of this member that its directory lacks.
  std::optional<std::string> overruled_term = {};  // see HistoryGuard::overruled()
};

struct HandshakeResult {
  peer::Verdict reply;
  bool lacks_restored_data = false;  // The peer was started without the data that this member was restored from.
  std::optional<std::string> divergence = {};  // how the two Raft logs contradict each other
  bool adopts_starts = false;                  // This member records the starts that the peer reports.
};

HandshakeResult check_handshake(const peer::Hello& own, const peer::Hello& remote, const PeerRecord& record);

}  // namespace fairlead::node
