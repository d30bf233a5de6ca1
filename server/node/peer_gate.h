// Validates peers during the handshake and filters their Raft messages. It rejects members of another cluster, removed
// members, releases that are too old, members that lost their data or were restored from other data, and duplicate
// processes of one member.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>

#include "server/node/handshake_check.h"
#include "server/node/history_guard.h"
#include "server/node/peer_calls.h"
#include "server/node/publisher.h"
#include "server/node/removal.h"
#include "server/node/replica.h"
#include "server/node/roster.h"
#include "server/node/version_monitor.h"

namespace fairlead::node {

class PeerGate {
 public:
  PeerGate(Replica& replica, PeerCalls& peer_calls, const Roster& roster, VersionMonitor& versions,
           const Publisher& publisher, Removal& removal, HistoryGuard& histories)
      : replica_(replica),
        peer_calls_(peer_calls),
        roster_(roster),
        versions_(versions),
        publisher_(publisher),
        removal_(removal),
        histories_(histories) {}

  // Creates the transport. `on_new_incarnation` runs when this member's incarnation (process start counter) increases.
  void start(std::function<void(std::unique_ptr<peer::Channel>)> on_snapshot_channel,
             std::function<void()> on_new_incarnation);
  // Returns false if the message passed the filters but definitely could not be sent.
  bool send(raft::Message& message);
  void on_appended(const raft::Entry& entry);  // called for each entry appended to the Raft log

 private:
  peer::Hello own_hello(MemberId to, peer::ChannelKind kind) const;
  peer::Verdict validate(const peer::Hello& remote);
  // Returns whether to accept a peer that is not in `known`, because it may have been added while this member was down.
  bool needs_unknown_peer(const peer::Hello& remote, const state::MemberMap& known) const;
  bool is_in_restored_cluster() const;
  PeerRecord record_of(const peer::Hello& remote, const state::Member& known) const;
  peer::Verdict admit_process(const peer::Hello& remote, const state::Member& known);
  void on_connected(MemberId id, bool up);
  void on_message(raft::Message message);
  void step(raft::Message&& message);  // passes the message to Raft
  void on_refused(MemberId by, const peer::Verdict& handshake);
  void refused_as_duplicate(const std::string& reason, MemberId by);
  void send_starts(MemberId to);  // sends the record of this member's process starts, used to detect duplicates

  Replica& replica_;
  PeerCalls& peer_calls_;
  const Roster& roster_;
  VersionMonitor& versions_;
  const Publisher& publisher_;
  Removal& removal_;
  HistoryGuard& histories_;
  io::Nanos started_at_ = replica_.now();
  std::set<MemberId> unrestored_peers_;  // They lacked the data that this member was restored from when they connected.
  std::map<MemberId, StoreId> logged_stores_;  // each member's data directory ID, from appended Raft log entries
  std::map<MemberId, uint64_t> incarnations_;  // the latest incarnation of each peer
  std::map<MemberId, io::Nanos> refused_as_duplicate_since_;               // the time of the first refusal, per peer
  std::map<MemberId, std::pair<std::string, io::Nanos>> refusals_logged_;  // last message and time per peer
};

}  // namespace fairlead::node
