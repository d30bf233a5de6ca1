#include "server/node/checkpoint_policy.h"

#include <algorithm>

namespace fairlead::node {
namespace {

constexpr uint64_t kLogWorthLeast = 8 << 20;
constexpr uint64_t kLogHeavyGrowth = 4 << 20;
constexpr uint64_t kSnapshotLogSegmentsMax = 256;       // each has open file descriptors
constexpr io::Nanos kLogHeavyAfter = 30 * io::kSecond;  // since the last checkpoint
constexpr io::Nanos kLogWaitsPause = io::kSecond;       // between checkpoints while the WAL is out of space

}  // namespace

bool checkpoint_due(const Config& config, const Backlog& backlog) {
  // The first checkpoint is written early, because a joining member needs one as its snapshot.
  if (!backlog.has_checkpoint && backlog.since_start >= kFirstCheckpoint) return true;
  if (backlog.tail_bytes >= kIdleCheckpointTailBytes && backlog.since_apply >= kIdleCheckpoint) return true;
  if (backlog.log_out_of_space && backlog.since_checkpoint >= kLogWaitsPause) return true;
  return backlog.tail_bytes >= config.checkpoint_tail_bytes || backlog.since_checkpoint >= config.checkpoint_interval;
}

uint64_t log_retention_bytes(const LogUsage& log) {
  return std::min(log.bytes_max, std::max(kLogWorthLeast, 2 * log.store_bytes));
}

// The duration of a transfer is proportional to the store's size. Recovery needs up to 6% of the log's size in memory.
uint64_t snapshot_log_bytes_max(const Config& config, uint64_t store_bytes) {
  return std::max<uint64_t>(
      kSnapshotLogFactorMax * (config.checkpoint_log_bytes + config.log_keep_bytes),
      std::min({2 * store_bytes, config.memory_bytes, kSnapshotLogSegmentsMax * config.log_segment_bytes}));
}

bool log_has_grown(const Config& config, uint64_t grown) {
  return grown >= std::min<uint64_t>(config.checkpoint_log_bytes / 4, kLogHeavyGrowth);
}

bool log_needs_checkpoint(const Config& config, const LogUsage& log, uint64_t grown, io::Nanos since_checkpoint) {
  if (log.bytes >= log.bytes_max && grown >= std::min<uint64_t>(config.checkpoint_log_bytes, log.bytes_max) / 4)
    return true;
  return since_checkpoint >= kLogHeavyAfter && grown >= kLogHeavyGrowth && log.bytes > log_retention_bytes(log);
}

// Keeps the entries after the previous checkpoint unless they are too large, so that a member that was briefly down can
// catch up without a snapshot.
Index first_index_to_keep(const Config& config, const LogUsage& log, bool out_of_space, const LogReaders& readers) {
  const Index needed = readers.checkpoint + 1, slowest = readers.slowest_follower + 1;
  Index first = out_of_space || log.bytes > log.bytes_max ? needed : readers.previous_checkpoint + 1;
  if (log.bytes <= 2 * log.bytes_max) first = std::min(first, slowest);
  const bool has_space = !out_of_space && log.bytes <= kSnapshotLogFactorMax * log.bytes_max;
  if (has_space) first = std::min(first, needed - std::min(config.catchup_entries, readers.checkpoint.value));
  first = std::max(first, std::min({readers.first_retained, slowest, needed}));
  // Without the entries after its snapshot, the member would need another snapshot.
  if (!out_of_space && readers.oldest_snapshot) first = std::min(first, *readers.oldest_snapshot + 1);
  return first;
}

}  // namespace fairlead::node
