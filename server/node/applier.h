// Applies committed Raft entries in order to the Replica (this member's state), for a bounded time per event loop
// iteration. If an entry needs a value that is not in memory, applying pauses while a worker thread reads it from disk.
#pragma once

#include <array>
#include <deque>
#include <functional>

#include "base/lifetime.h"
#include "server/node/replica.h"

namespace fairlead::node {

constexpr io::Nanos kApplyTimePerIteration = 5 * io::kMillisecond;
constexpr size_t kApplyKeysPerIteration = 2000;  // an entry that deletes more keys takes several iterations
constexpr size_t kCompactKeysPerIteration = 500;

class Applier {
 public:
  struct Hooks {
    std::function<void(const state::Effects& effects, io::Nanos batch_began)> on_applied;  // gets each entry's result
    // Called when an entry needs a value that is corrupt on disk. Returns true if a peer's snapshot will repair it.
    std::function<bool(const Status& reason)> awaits_repair;
    // Returns true if queued watch events must be sent before more are produced.
    std::function<bool()> backlog_full;
    // Returns true if a checkpoint (a flush of applied state to disk) is running and the next one is already due.
    std::function<bool()> checkpoint_behind = [] { return false; };
    decltype(state::Effects::response_limit) response_limit = {};  // returns the size limit for an entry's response
  };
  Applier(Replica& replica, Hooks hooks) : replica_(replica), hooks_(std::move(hooks)) {
    effects_.response_limit = hooks_.response_limit;
  }

  void on_committed(raft::Entries entries);
  void apply_committed();  // called once per loop iteration
  bool compact_some();     // runs one step of a pending compaction; returns true if more remain
  bool has_work() const { return !queue_.empty() && !paused_ && !hooks_.checkpoint_behind(); }
  io::Nanos last_applied_at() const { return last_applied_at_; }

  bool paused() const { return paused_; }
  void set_paused(bool paused) { paused_ = paused; }
  // Switches to the state `next` and drops the queue. Raft delivers again the entries that `next` has not applied.
  void replace_state(state::State next);

 private:
  struct Committed {
    raft::Entries entries;
    io::Nanos at = 0;  // when the entries were committed
  };
  bool yields_to_watchers() const;             // whether applying waits for queued watch events to be sent
  bool apply_entry(const raft::Entry& entry);  // returns false if the entry must be retried later
  void fetch_missing();
  void count_batch(size_t entries, io::Nanos took);

  Replica& replica_;
  const Hooks hooks_;
  std::deque<Committed> queue_;
  size_t offset_ = 0;  // the position of the next entry to apply in queue_.front().entries
  bool paused_ = false;
  mvcc::ColdRecords cold_;  // key versions read from disk for the next entry
  state::Effects effects_;
  std::array<std::array<uint64_t, 2>, state::kOperationCount> batch_operations_{};  // counts by type: {failed, ok}
  io::Nanos last_applied_at_ = 0;
  io::Nanos compaction_since_ = 0;  // when the current compaction began, or 0
  Lifetime fetches_;                // disables the callbacks of pending disk reads when the state is replaced
};

}  // namespace fairlead::node
