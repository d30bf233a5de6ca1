// A checkpoint writes the applied state to segments (data files) in the background, so that the space of the Raft log
// and of obsolete key revisions can be reclaimed (docs/formats/segments.md). checkpoint_policy.h decides when. The
// cleaner defragments segments in the background. A pin keeps a checkpoint's files from being deleted during reads.
#pragma once

#include <functional>
#include <optional>
#include <vector>

#include "server/node/applier.h"
#include "server/node/checkpoint_policy.h"
#include "server/node/memory_plan.h"
#include "server/node/replica.h"
#include "server/storage/cleaner.h"
#include "server/storage/pin_reader.h"

namespace fairlead::node {

constexpr size_t kPinWaitsMax = 16;                  // the most pin_applied() calls that may wait for a checkpoint
constexpr io::Nanos kPinTimeout = 60 * io::kSecond;  // limits the wait if checkpoints fail

class Checkpointer {
 public:
  struct Hooks {
    std::function<uint64_t()> log_bytes_max;                // returns the size limit of the WAL
    std::function<std::optional<Index>()> oldest_snapshot;  // index of the oldest snapshot being sent
    std::function<void()> on_written;                       // called after each checkpoint
  };
  Checkpointer(Replica& replica, const Applier& applier, Hooks hooks)
      : replica_(replica), applier_(applier), hooks_(std::move(hooks)) {}

  void request() { wanted_ = true; }
  // Returns true if a checkpoint is running and newer writes already use at least memory_max() / divisor bytes.
  bool behind(uint64_t divisor) const {
    return running_ && replica_.keyspace().checkpoint_memory() >= memory_max() / divisor;
  }
  uint64_t memory_max() const { return MemoryPlan{replica_.config.memory_bytes}.checkpoint(); }
  bool running() const { return running_; }
  // Pins an on-disk state that includes everything applied before the call, writing a checkpoint if necessary. This
  // also works on learners. The state can be read without using the event loop.
  void pin_applied(std::function<void(Result<storage::PinnedState>)> done);
  // Removes all currently obsolete records from the segments, once a checkpoint has marked them as obsolete.
  void defragment();
  bool defragmenting() const { return defragment_ != Defragment::kNone || cleaner_.stats().round_running; }
  const storage::CleanerStats& cleaner_stats() const { return cleaner_.stats(); }

  void on_log_recovered(Index first) { previous_ = first - 1; }
  void start(io::Nanos now);
  void stop_cleaner() { cleaner_.stop(); }
  // The next three are called once per loop iteration.
  void serve_pins();  // completes waiting pin_applied() calls
  void maybe_checkpoint();
  void maybe_defragment();
  void on_state_replaced();  // called after a snapshot from the leader is installed

 private:
  struct PinWait {
    Index applied;  // the applied index when the pin was requested
    io::Nanos deadline = 0;
    std::function<void(Result<storage::PinnedState>)> done;
  };
  // A defragmentation first needs a new checkpoint that starts while no compaction is pending. That checkpoint has not
  // started in kWanted, is running in kFrozen, and is complete in kWritten.
  enum class Defragment : uint8_t { kNone, kWanted, kFrozen, kWritten };
  storage::Cleaner::Hooks cleaner_hooks();
  LogUsage log_usage() const;
  bool due() const;
  storage::CheckpointArgs freeze();  // captures the state that the checkpoint writes
  void on_checkpoint(const Status& status, const storage::CheckpointArgs& args, bool compacted);
  void release_log(Index applied);  // compacts the Raft log

  Replica& replica_;
  const Applier& applier_;
  const Hooks hooks_;
  storage::Cleaner cleaner_{replica_.world, *replica_.store, *replica_.log, replica_.config.cleaner, cleaner_hooks()};
  std::vector<PinWait> pin_waits_;
  bool compacted_ = false;  // the last checkpoint marked all compacted revisions as obsolete
  bool running_ = false;
  bool wanted_ = false;
  bool last_failed_ = false;
  Defragment defragment_ = Defragment::kNone;
  io::Nanos started_at_ = 0;
  io::Nanos last_at_ = 0;  // time of the last checkpoint
  uint64_t log_bytes_after_last_ = 0;
  Index previous_;  // applied index of the last checkpoint that compacted the log
};

}  // namespace fairlead::node
