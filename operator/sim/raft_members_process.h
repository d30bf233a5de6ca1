// One member of a simulated cluster: our Raft core, a log, and as state machine our membership code and a count of
// writes. A write to its volume is durable at once, a message arrives at once or never.
//
// Threads: one. Who owns the processes sets their links, and calls turn() on all until none has anything to do.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "server/raft/raft.h"
#include "server/state/member_change.h"
#include "server/state/membership.h"

namespace fairlead::apisim {

// What the log makes of a member: equal on all at equal `applied`.
struct ClusterState {
  Index applied;
  Term applied_term;
  state::MemberMap members;
  std::vector<MemberId> removed;
  state::ChangeLog changes;
  uint64_t writes = 0;          // the clients' writes 1 to this one are here,
  uint64_t writes_missing = 0;  // but for so many
};

// The data directory.
struct MemberData {
  MemberId id;
  ClusterId cluster;
  std::string token;  // that the cluster was formed with
  StoreId store;
  uint64_t starts = 0;
  bool joining = false;  // it takes a snapshot first
  raft::HardState hard;
  Index log_start;  // the entry before the first of `log`
  Term log_start_term;
  std::vector<raft::Entry> log;
  ClusterState state;

  // With what is in the log and not known to be committed: newcomers, and whose store is whose.
  state::MemberMap members_to_come() const;
  ClusterState state_with_log() const;
};

class MemberProcess {
 public:
  struct Place {  // of an entry
    Term term;
    Index index;
  };

  MemberProcess(std::shared_ptr<MemberData> data, std::string name, std::vector<std::string> client_urls);

  const MemberData& data() const { return *data_; }
  const ClusterState& state() const { return data_->state; }
  const raft::Raft& raft() const { return *raft_; }
  MemberId id() const { return data_->id; }

  // ---- peers
  // What this member says to a peer that connects, as our server does.
  enum class Verdict : uint8_t { kAccepted, kUnknown, kRemoved, kAmnesiac };
  Verdict judge(const MemberData& peer) const;
  void link(MemberProcess& peer, int64_t now_ms);  // no effect if it is there; each side has its own
  void unlink(MemberId peer);
  bool linked(MemberId peer) const { return links_.contains(peer); }
  std::optional<int64_t> linked_since_ms(MemberId peer) const;
  bool has_quorum() const;  // of links, itself included
  // Whoever this member takes for the leader, if it can be reached; may be itself.
  MemberProcess* leader();

  // ---- time
  bool turn();  // false: there was nothing to do
  void tick() { raft_->tick(); }
  void send_snapshots();  // once a tick of the cluster: a snapshot takes some
  void publish();         // its name and its store, until they are in the replicated state

  // ---- requests. What comes of them is known after the next turns of all.
  std::optional<Place> propose_write(uint64_t number);                      // a client's; this member leads
  std::optional<Place> propose_probe();                                     // by way of the leader
  Result<raft::Proposed> propose_change(const state::MemberChange& change);  // checked; this member leads
  bool has_applied(const Place& place) const;
  ReadId read() { return raft_->read(); }
  bool has_read(ReadId id) const { return read_done_ >= id && state().applied >= read_index_; }
  Status transfer_leader(MemberId to) { return raft_->transfer_leader(to); }
  void hand_over();  // before an orderly end
  bool leads_for_certain() const { return raft_->is_leader() && state().applied_term == raft_->term(); }

 private:
  struct Link {
    MemberProcess* peer;
    int64_t since_ms = 0;
  };
  struct Snapshot {
    MemberId to;
    int ticks_left = 0;
  };

  void store(raft::Ready& ready);
  void install(const ClusterState& state);
  void answer(const raft::ReadLogRequest& request);
  void compact();
  std::optional<Place> propose(std::string entry);

  std::shared_ptr<MemberData> data_;
  const std::string name_;
  const std::vector<std::string> client_urls_;
  std::unique_ptr<raft::Raft> raft_;
  std::map<MemberId, Link> links_;
  std::vector<Snapshot> snapshots_;
  ReadId read_done_;
  Index read_index_;
};

}  // namespace fairlead::apisim
