// Serves etcd's v2 API on a member: it proposes writes, lets the leader expire keys, and reports what was applied.
// Reads go directly to the tree of v2 keys, state().v2(); a linearizable one first waits for Raft's ReadIndex. Writes
// need the cluster's feature level (the version of formats and protocols that all members support) to include v2.
#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "server/node/proposals.h"
#include "server/node/replica.h"
#include "server/node/serving_gate.h"

namespace fairlead::node {

constexpr size_t kV2WritesHeldMax = 1024;  // writes queued while waiting for the feature level to rise
constexpr size_t kV2HashesKept = 16;

// Counters since process start. The API layer updates those for reads and watchers.
struct V2Stats {
  std::array<std::array<uint64_t, 2>, state::v2::kActionCount> actions{};  // per action: failed, succeeded
  std::array<uint64_t, 2> recursive_gets{};                                // a subset of the kGet actions
  uint64_t watch_requests = 0;
  uint64_t watchers = 0;
  uint64_t watchers_dropped = 0;  // watches closed because the client did not read or their events were discarded
  uint64_t writes_refused = 0;    // writes rejected because of their size, the quota, an alarm or the feature level
  uint64_t auth_refused = 0;      // requests rejected because too many were waiting for v2 authentication
};

class V2Listener {
 public:
  virtual ~V2Listener() = default;
  virtual void on_change(const state::v2::Change& change) = 0;
  // Called when a snapshot replaces the tree. Changes up to the v2 index `index_before` have been reported.
  virtual void on_tree_replaced(uint64_t index_before) = 0;
};

// Returns Unix nanoseconds. The added 1 avoids whole seconds, as some clients cannot parse a time without decimals.
inline int64_t v2_time(const io::Loop& loop) { return loop.wall_ms() * io::kMillisecond + 1; }
// The leader sets the time of forwarded v2 commands, so that expirations depend on only one clock.
void stamp_v2_commands(raft::Propose& forwarded, int64_t time);

class V2Store {
 public:
  // The outcome is valid until the callback returns. Its error is kRaftInternal if the command was not applied or its
  // outcome is unknown.
  using WriteDone = std::function<void(const state::v2::Outcome& outcome)>;
  struct Hash {
    Index entry;  // the Raft log index at which the tree was hashed
    uint64_t hash = 0;
  };

  V2Store(Replica& replica, const ServingGate& gate, Proposals& proposals)
      : replica_(replica), gate_(gate), proposals_(proposals) {}

  // Fills in the command's time and quota, and proposes it. Its string views need to live only during the call.
  void write(state::v2::Command command, WriteDone done, CallActive active = {});
  void set_memory_left(uint64_t bytes) { memory_left_ = bytes; }  // the memory left for data also caps the quota
  void set_listener(V2Listener* listener) { listener_ = listener; }
  V2Stats& stats() { return stats_; }
  const V2Stats& stats() const { return stats_; }

  // Makes every member hash its tree at the same entry. Yields nullopt on failure, or if the tree was never written.
  void propose_hash(std::function<void(std::optional<Hash>)> done);
  std::optional<uint64_t> hash_at(Index entry) const;

  void tick();
  void fail_queued(const Status& reason);
  void on_applied(const state::v2::Outcome& outcome);  // called before the proposal completes
  void on_feature_level_raised();
  void on_state_replaced(uint64_t index_before);

 private:
  struct QueuedWrite {
    std::string payload;
    WriteDone done;
    CallActive active;
    io::Nanos deadline = 0;
  };
  bool level_reached() const { return replica_.state().feature_level() >= state::kLevelV2; }
  void propose(std::string_view payload, OnFollower on_follower, WriteDone done, CallActive active = {});
  void refuse(WriteDone done, std::string cause);
  void refuse_for_level(WriteDone done);
  void expire();

  Replica& replica_;
  const ServingGate& gate_;
  Proposals& proposals_;
  uint64_t memory_left_ = state::kUnlimitedMemory;
  V2Listener* listener_ = nullptr;
  V2Stats stats_;
  const state::v2::Outcome* applied_ = nullptr;  // the outcome of the last v2 entry
  std::deque<QueuedWrite> queued_;
  size_t queued_bytes_ = 0;
  std::deque<Hash> hashes_;
  bool expiring_ = false;
};

}  // namespace fairlead::node
