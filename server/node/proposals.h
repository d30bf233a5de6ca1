// Tracks proposals until they are applied locally or time out. The proposals of one event loop iteration are submitted
// to Raft as one batch, which a follower forwards to the leader.
//
// A proposal is never submitted after its call has ended, because the client may have written a newer value elsewhere.
#pragma once

#include <algorithm>
#include <deque>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "server/node/group_commit.h"
#include "server/node/replica.h"
#include "server/node/write_window.h"

namespace fairlead::node {

constexpr size_t kProposalsMax = 120'000;  // accepted and not yet completed
constexpr size_t kProposalBytesMax = 256 << 20;
constexpr size_t kProposeBatchBytesMax = 8 << 20;  // per iteration; the rest waits for the next

// The result lives until the callback returns. It is null unless a command was applied.
using ApplyDone = std::function<void(const Status& status, const mvcc::ApplyResult* result)>;

// Returns false once the client's call has ended. It is empty for the member's own proposals, and is not called after
// the request's callback.
using CallActive = std::function<bool()>;
inline bool has_ended(const CallActive& active) { return active && !active(); }

// Selects how a proposal is handled if this member is not the leader.
enum class OnFollower : uint8_t { kForward, kFail };

class Proposals {
 public:
  explicit Proposals(Replica& replica) : replica_(replica) {}

  void propose_command(const state::Caller& caller, const mvcc::Command& command, OnFollower on_follower,
                       ApplyDone done, CallActive active = {});
  // `growth` is the memory that applying the entry may add.
  void propose_entry(state::EntryKind kind, std::string_view payload, OnFollower on_follower, ApplyDone done,
                     CallActive active = {}, size_t growth = 0);
  // Proposes an entry ahead of all queued proposals. Only the leader uses this.
  void propose_first(state::EntryKind kind, std::string_view payload);
  // Proposes a no-op entry to check that the cluster accepts writes.
  void probe_write(Done done);
  uint64_t next_request_id();

  void submit();                             // called once per loop iteration
  bool has_new() const { return has_new_; }  // whether anything was proposed since submit()
  // Queues submitted proposals again, for a new leader or a new connection. They keep their request IDs, so each is
  // applied at most once (state/requests.h).
  void retry_submitted();
  uint64_t retried() const { return retried_; }
  uint64_t canceled() const { return canceled_; }
  void on_forwarded(const raft::ProposeReply& reply);
  void on_applied(const state::Effects& effects, io::Nanos batch_began);
  void on_new_incarnation();  // Called when this member's count of process starts increases. Request IDs contain it.
  void tick();
  void fail_all(const Status& reason);
  size_t pending() const { return pending_.size(); }
  size_t pending_bytes() const { return pending_bytes_; }
  // While pending_bytes() exceeds `bytes`, only small entries that add no data are accepted (deletes, alarms).
  void set_client_bytes_max(size_t bytes) {
    client_bytes_max_ = bytes;
    window_.set_waiting_bytes_max(bytes / 2);
  }
  WriteWindow& window() { return window_; }
  const WriteWindow& window() const { return window_; }
  // Whether clients should wait before they send more large writes.
  bool congested() const {
    return pending_bytes_ + window_.waiting_bytes() > std::min(client_bytes_max_ / 4, 2 * kProposeBatchBytesMax);
  }
  bool awaits(const state::Envelope& entry) const {  // whether a local request is waiting for this entry
    return entry.proposer == replica_.id() && pending_.contains(entry.request);
  }

 private:
  struct Pending {
    ApplyDone done;
    CallActive active;
    size_t bytes = 0;
    bool leader_only = false;
    state::Operation operation = state::kOpUnknown;
    io::Nanos since = 0;
    Bytes entry;             // empty once it is canceled
    bool submitted = false;  // A copy may be in a log.
  };
  void enqueue(Bytes entry, OnFollower on_follower, ApplyDone done, CallActive active, size_t growth);
  Pending* find_active(uint64_t id);  // returns null if the proposal has completed or its call has ended
  void store_envelope(char* to, state::EntryKind kind) const;
  uint64_t peek_request_id() const;
  void fail(uint64_t id, const Status& reason);

  Replica& replica_;
  GroupCommit group_commit_{*replica_.world.loop, replica_.config.commit_interval, replica_.stats.group_commit};
  WriteWindow window_{*replica_.world.loop, replica_.config.request_timeout()};
  uint64_t request_base_ = replica_.request_id_base();
  uint64_t next_request_ = 1;
  std::unordered_map<uint64_t, Pending> pending_;  // looked up by id only
  std::deque<std::pair<io::Nanos, uint64_t>> deadlines_;
  size_t pending_bytes_ = 0;
  size_t client_bytes_max_ = kProposalBytesMax;
  std::deque<uint64_t> queue_;  // not yet given to Raft
  bool has_new_ = false;
  std::map<raft::ForwardId, std::vector<uint64_t>> forwarded_;  // not yet accepted or rejected by the leader
  uint64_t retried_ = 0;
  uint64_t canceled_ = 0;
  io::Nanos retried_at_ = 0;
  int refusals_ = 0;          // consecutive batches for which the leader had no room
  io::Nanos forward_at_ = 0;  // No batch is forwarded earlier.
  std::string payload_;       // reused, so that a put allocates only its entry
};

}  // namespace fairlead::node
