// Detects that the committed Raft logs of this member and a peer have diverged, and makes one of the two members exit.
// Such a peer "contradicts" this member. state/term_history.h defines how the logs are compared.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "server/node/peer_calls.h"
#include "server/node/proposals.h"
#include "server/node/replica.h"

namespace fairlead::node {

class HistoryGuard {
 public:
  HistoryGuard(Replica& replica, Proposals& proposals, PeerCalls& peer_calls)
      : replica_(replica), proposals_(proposals), peer_calls_(peer_calls) {}

  state::History history() const;  // the leader and first index of recent terms, sent in the peer handshake
  // Describes a term in a peer's log that this member has helped to replace, if there is one. `published` is whether
  // this process has applied an entry of its own.
  std::optional<std::string> overruled(const state::History& remote, bool published) const;
  // Records the result of comparing histories during a handshake.
  void set_difference(MemberId peer, const std::optional<std::string>& difference);
  // No Raft messages are exchanged with a contradicting peer, so both logs stay unchanged until one member exits.
  bool contradicts(MemberId peer) const { return contradictions_.contains(peer); }
  // Returns whether the message conflicts with this member's committed log. If so, this member may exit.
  bool contradicts(const raft::Message& message);

  void start();
  void propose_term_leader();  // proposes the entry that records this member as the leader of the term
  void tick();                 // tells contradicting peers to exit if is_confirmed_leader()

 private:
  bool is_confirmed_leader() const;  // whether this member leads and has applied an entry of its term
  void exit_diverged(MemberId by, const std::string& difference);

  Replica& replica_;
  Proposals& proposals_;
  PeerCalls& peer_calls_;
  std::map<MemberId, std::string> contradictions_;  // describes each peer's difference
};

}  // namespace fairlead::node
