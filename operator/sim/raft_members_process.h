// One simulated member: the real Raft core, a log, and a state machine with the real membership code and a write
// counter. Disk writes are durable immediately, and messages arrive immediately or never.
//
// It is single-threaded. The owner links the processes and calls turn() on all of them until they are idle.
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

// The replicated state, which is identical on all members at the same applied index.
struct ClusterState {
  Index applied;
  Term applied_term;
  state::MemberMap members;
  std::vector<MemberId> removed;
  state::ChangeLog changes;     // recent membership changes, for detecting retries
  uint64_t writes = 0;          // the number of the latest applied write; test writes are numbered consecutively
  uint64_t writes_missing = 0;  // gaps in the applied numbers, which indicate lost writes
};

// The data directory.
struct MemberData {
  MemberId id;
  ClusterId cluster;
  std::string token;     // initial cluster token
  StoreId store;         // The store ID identifies this data directory, so that peers can detect data loss.
  uint64_t starts = 0;   // number of process starts
  bool joining = false;  // The member is waiting for its first snapshot.
  raft::HardState hard;
  Index log_start;  // index of the last compacted entry
  Term log_start_term;
  std::vector<raft::Entry> log;
  ClusterState state;

  // Returns the membership including uncommitted log entries: new members and their store IDs.
  state::MemberMap pending_members() const;
  ClusterState state_with_log() const;  // Returns `state` with all remaining log entries applied.
};

class MemberProcess {
 public:
  struct LogPosition {  // position of a log entry
    Term term;
    Index index;
  };

  MemberProcess(std::shared_ptr<MemberData> data, std::string name, std::vector<std::string> client_urls);

  const MemberData& data() const { return *data_; }
  const ClusterState& state() const { return data_->state; }
  const raft::Raft& raft() const { return *raft_; }
  MemberId id() const { return data_->id; }

  // ---- peers
  // The response to a peer's handshake, as in the real server.
  enum class HandshakeResult : uint8_t { kAccepted, kUnknown, kRemoved, kDataLost };
  HandshakeResult check_handshake(const MemberData& peer) const;
  void link(MemberProcess& peer, int64_t now_ms);  // Connects to a peer. Idempotent; each side links separately.
  void unlink(MemberId peer);
  bool linked(MemberId peer) const { return links_.contains(peer); }
  std::optional<int64_t> linked_since_ms(MemberId peer) const;
  bool has_quorum() const;  // True if this member and its linked peers form a quorum.
  // Returns this member's current leader, which may be itself, or null if it is unreachable.
  MemberProcess* leader();

  // ---- time
  bool turn();  // Processes pending work. Returns false if there was none.
  void tick() { raft_->tick(); }
  void send_snapshots();  // Call once per tick. A transfer takes several ticks.
  void publish();         // Proposes the member's name and store ID until they are applied.

  // ---- requests; results are available after all members have run turn()
  std::optional<LogPosition> propose_write(uint64_t number);                 // leader only
  std::optional<LogPosition> propose_probe();                                // health check write, via the leader
  Result<raft::Proposed> propose_change(const state::MemberChange& change);  // leader only; already validated
  bool has_applied(const LogPosition& position) const;
  ReadId read() { return raft_->read(); }  // Starts a linearizable read; has_read() reports its completion.
  bool has_read(ReadId id) const { return read_done_ >= id && state().applied >= read_index_; }
  Status transfer_leader(MemberId to) { return raft_->transfer_leader(to); }
  void step_down();  // Transfers leadership before a graceful shutdown.
  bool is_established_leader() const { return raft_->is_leader() && state().applied_term == raft_->term(); }

 private:
  struct Link {
    MemberProcess* peer;
    int64_t since_ms = 0;
  };
  struct Snapshot {  // a snapshot transfer in progress
    MemberId to;
    int ticks_left = 0;
  };

  void store(raft::Ready& ready);           // Persists log entries and the HardState.
  void install(const ClusterState& state);  // Installs a received snapshot.
  void read_log(const raft::ReadLogRequest& request);
  void compact();
  std::optional<LogPosition> propose(std::string entry);

  std::shared_ptr<MemberData> data_;
  const std::string name_;
  const std::vector<std::string> client_urls_;
  std::unique_ptr<raft::Raft> raft_;
  std::map<MemberId, Link> links_;
  std::vector<Snapshot> snapshots_;
  ReadId read_done_;  // the latest read that Raft has confirmed
  Index read_index_;  // the index that must be applied to serve that read
};

}  // namespace fairlead::apisim
