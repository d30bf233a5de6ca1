// Pure functions that decide when to write the applied state to disk (a checkpoint), and how much Raft log to keep.
#pragma once

#include <optional>

#include "server/node/config.h"

namespace fairlead::node {

constexpr io::Nanos kIdleCheckpoint = 5 * io::kSecond;   // idle time before flushing records to free memory
constexpr io::Nanos kFirstCheckpoint = 1 * io::kSecond;  // delay after startup if no checkpoint exists
constexpr io::Nanos kCheckpointRetry = 1 * io::kSecond;  // delay after a failed checkpoint
constexpr size_t kIdleCheckpointTailBytes = 1 << 20;  // an idle member flushes only if Backlog::tail_bytes reaches this
constexpr size_t kSnapshotLogFactorMax = 4;           // multiplies the log size limit for members that catch up

struct Backlog {  // the inputs for deciding whether a checkpoint is due
  bool has_checkpoint = true;
  uint64_t tail_bytes = 0;  // size of the applied writes that no checkpoint has written yet
  bool log_out_of_space = false;
  io::Nanos since_start = 0;
  io::Nanos since_checkpoint = 0;
  io::Nanos since_apply = 0;
};
bool checkpoint_due(const Config& config, const Backlog& backlog);

struct LogUsage {
  uint64_t bytes = 0;
  uint64_t bytes_max = 0;    // above this size a checkpoint compacts the log
  uint64_t store_bytes = 0;  // total size of the key-value data files
};
// Returns how much log to keep for lagging members. Beyond this size, sending a snapshot is cheaper.
uint64_t log_retention_bytes(const LogUsage& log);
// Returns the log size limit while a member catches up from a snapshot, unless the disk is too small for it.
uint64_t snapshot_log_bytes_max(const Config& config, uint64_t store_bytes);
// Returns whether the log has grown enough for a new checkpoint. `grown` is the bytes logged since the last checkpoint.
// Without this check, every entry would cause a checkpoint while a long log is kept for a slow member.
bool log_has_grown(const Config& config, uint64_t grown);
bool log_needs_checkpoint(const Config& config, const LogUsage& log, uint64_t grown, io::Nanos since_checkpoint);

struct LogReaders {  // the Raft indexes that determine which log entries are still needed
  Index checkpoint;  // applied index of the checkpoint just written
  Index previous_checkpoint;
  Index slowest_follower;                // the lowest match index
  Index first_retained;                  // the oldest entry that fits within log_retention_bytes()
  std::optional<Index> oldest_snapshot;  // see SnapshotSenders::oldest_needed()
};
Index first_index_to_keep(const Config& config, const LogUsage& log, bool out_of_space, const LogReaders& readers);

}  // namespace fairlead::node
