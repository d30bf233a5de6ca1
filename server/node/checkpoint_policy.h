// When a checkpoint is due, and how much of the log stays after it. Functions of their arguments.
#pragma once

#include <optional>

#include "server/node/config.h"

namespace fairlead::node {

constexpr io::Nanos kIdleCheckpoint = 5 * io::kSecond;   // without a new entry: the tail goes to disk, its memory back
constexpr io::Nanos kFirstCheckpoint = 1 * io::kSecond;  // after the start of a member that has none
constexpr io::Nanos kCheckpointRetry = 1 * io::kSecond;  // after a failed one
constexpr size_t kIdleCheckpointTailBytes = 1 << 20;
constexpr size_t kSnapshotLogFactorMax = 4;  // times its usual limit, the log may grow while a snapshot is on its way

struct Backlog {
  bool has_checkpoint = true;
  uint64_t tail_bytes = 0;  // of records that no checkpoint has
  bool log_short_of_room = false;
  io::Nanos since_start = 0;
  io::Nanos since_checkpoint = 0;
  io::Nanos since_apply = 0;
};
bool checkpoint_due(const Config& config, const Backlog& backlog);

struct LogUsage {
  uint64_t bytes = 0;
  uint64_t bytes_max = 0;    // above this a checkpoint gives the log's space back
  uint64_t store_bytes = 0;  // of the segments
};
// What the log may keep for members that lag: sending them the state costs no more than that.
uint64_t log_bytes_worth(const LogUsage& log);
// A log that is kept long for a slow member must not cause a checkpoint for every entry. `grown`: since the last one.
bool log_has_grown(const Config& config, uint64_t grown);
bool log_needs_checkpoint(const Config& config, const LogUsage& log, uint64_t grown, io::Nanos since_checkpoint);

struct LogReaders {
  Index checkpoint;  // applied index of the one that was just written
  Index previous_checkpoint;
  Index slowest_follower;                // its match index
  Index first_worth_keeping;             // from here on the log has log_bytes_worth()
  std::optional<Index> oldest_snapshot;  // of those on their way to followers
};
Index first_index_to_keep(const Config& config, const LogUsage& log, bool short_of_room, const LogReaders& readers);

}  // namespace fairlead::node
