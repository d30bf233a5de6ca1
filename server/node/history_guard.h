// Finds a peer whose committed history contradicts this member's, and ends one of the two. The rules are in
// state/term_history.h.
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

  state::History history() const;  // for a hello
  // What the comparison at a handshake has found.
  void set_difference(MemberId peer, const std::optional<std::string>& difference);
  // No message goes to such a peer or is taken from it: both logs stay as they are until one member ends.
  bool contradicts(MemberId peer) const { return contradictions_.contains(peer); }
  // May end this member.
  bool contradicts(const raft::Message& message);

  void start();
  void name_term();
  void tick();

 private:
  bool leads_for_certain() const;
  void end_by_history(MemberId by, const std::string& difference);

  Replica& replica_;
  Proposals& proposals_;
  PeerCalls& peer_calls_;
  std::map<MemberId, std::string> contradictions_;  // where the history of each differs
};

}  // namespace fairlead::node
