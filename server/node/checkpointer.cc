#include "server/node/checkpointer.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "base/failpoint.h"
#include "base/planted.h"

namespace fairlead::node {
namespace {
constexpr size_t kLogSegmentsMax = 64;  // each is a file, and an open descriptor
static_assert(storage::kLevelDeadParts == state::kLevelReplace, "the feature levels in storage and state must match");
static_assert(storage::kLevelCompression == state::kLevelCompression);
}  // namespace

void Checkpointer::start(io::Nanos now) {
  last_at_ = started_at_ = now;
  cleaner_.start();
}

void Checkpointer::on_state_replaced() {
  last_failed_ = compacted_ = false;
  previous_ = replica_.state().applied();
  last_at_ = replica_.now();
}

LogUsage Checkpointer::log_usage() const {
  return {replica_.log->bytes_total(), hooks_.log_bytes_max(), replica_.store->stats().bytes};
}

bool Checkpointer::due() const {
  const io::Nanos now = replica_.now(), since = now - last_at_;
  if (last_failed_) return since >= kCheckpointRetry;
  if (replica_.keyspace().checkpoint_memory() >= memory_max() / 4 * 3) return true;
  const Index stored = replica_.store->state().applied;
  if (replica_.state().applied() == stored) {
    // Space freed by compaction also justifies a checkpoint, after the interval or if defragmentation is waiting.
    if (since < replica_.config.checkpoint_interval && defragment_ != Defragment::kWanted) return false;
    if (replica_.keyspace().stats().deaths_unwritten == 0) return false;
  }
  const Backlog backlog{.has_checkpoint = stored.value != 0,
                        .tail_bytes = replica_.keyspace().stats().bytes_tail,
                        .log_out_of_space = replica_.log->short_of_room(),
                        .since_start = now - started_at_,
                        .since_checkpoint = since,
                        .since_apply = now - applier_.last_applied_at()};
  if (defragment_ == Defragment::kWanted && !replica_.keyspace().compaction_pending()) return true;
  if (wanted_ || checkpoint_due(replica_.config, backlog)) return true;
  const uint64_t bytes = replica_.log->bytes_total(), grown = bytes - std::min(bytes, log_bytes_after_last_);
  return log_has_grown(replica_.config, grown) && log_needs_checkpoint(replica_.config, log_usage(), grown, since);
}

storage::CheckpointArgs Checkpointer::freeze() {
  FAILPOINT(commitBeforePreCommitHook);
  state::Metadata metadata = replica_.state().metadata();
  FAILPOINT(commitAfterPreCommitHook);
  return {metadata.applied,
          metadata.applied_term,
          std::move(metadata.cluster),
          metadata.feature_level,
          replica_.log->durable_position(),
          std::make_shared<mvcc::FrozenTail>(replica_.keyspace().freeze())};
}

void Checkpointer::maybe_checkpoint() {
  if (running_ || replica_.install.switching || replica_.install.log_reset.value != 0 || replica_.store->busy() ||
      replica_.failed())
    return;
  // A checkpoint must not be ahead of the local durable log.
  if (!due() || applier_.paused() || replica_.keyspace().applying() ||
      replica_.state().applied() > replica_.raft->durable_index())
    return;
  const mvcc::Keyspace& keyspace = replica_.keyspace();
  const bool compacted =
      !keyspace.compaction_pending() && keyspace.lowest_pin().value_or(INT64_MAX) >= keyspace.compact_revision();
  const storage::CheckpointArgs args = freeze();
  if (defragment_ == Defragment::kWanted && !keyspace.compaction_pending()) defragment_ = Defragment::kFrozen;
  running_ = true;
  wanted_ = false;
  FAILPOINT(beforeCommit);
  if (PLANTED(kLogReleasedEarly)) release_log(args.applied);
  replica_.store->checkpoint(args, [this, args, compacted, began = replica_.now()](const Status& status) {
    replica_.stats.checkpoint.observe(static_cast<double>(replica_.now() - began) / 1e9);
    on_checkpoint(status, args, compacted);
  });
}

void Checkpointer::on_checkpoint(const Status& status, const storage::CheckpointArgs& args, bool compacted) {
  running_ = false;
  last_at_ = replica_.now();
  last_failed_ = !status.is_ok();
  if (defragment_ == Defragment::kFrozen) defragment_ = last_failed_ ? Defragment::kWanted : Defragment::kWritten;
  if (status.code() == storage::kFatal) return replica_.fatal(status);
  if (last_failed_) {
    // Records that become obsolete before the retry then need not be written, which matters on a full disk.
    replica_.keyspace().thaw(std::move(*args.tail));
    return replica_.logger().error("failed to flush applied state to disk; retrying", {{"error", status.message()}});
  }
  FAILPOINT(afterCommit);
  ++replica_.stats.checkpoints;
  replica_.keyspace().flushed();
  compacted_ = compacted;
  replica_.logger().debug("flushed the applied state to disk", {{"applied-index", args.applied.value}});
  release_log(args.applied);
  log_bytes_after_last_ = replica_.log->bytes_total();
  hooks_.on_written();
}

void Checkpointer::release_log(Index applied) {
  if (applied == previous_) return;
  const LogUsage usage = log_usage();
  const LogReaders readers{.checkpoint = applied,
                           .previous_checkpoint = std::exchange(previous_, applied),
                           .slowest_follower = replica_.raft->slowest_active_match(),
                           .first_retained = replica_.log->start_within(log_retention_bytes(usage), kLogSegmentsMax),
                           .oldest_snapshot = hooks_.oldest_snapshot()};
  const Index first = first_index_to_keep(replica_.config, usage, replica_.log->short_of_room(), readers);
  if (first <= replica_.log->first_index()) return;
  replica_.log->release(first);
  replica_.raft->compacted(first);
}

void Checkpointer::pin_applied(std::function<void(Result<storage::PinnedState>)> done) {
  if (replica_.stopping) return replica_.post([done = std::move(done)] { done(err_stopped()); });
  if (pin_waits_.size() >= kPinWaitsMax)
    return replica_.post([done = std::move(done)] { done(err_too_many_requests()); });
  pin_waits_.push_back({replica_.state().applied(), replica_.now() + kPinTimeout, std::move(done)});
  serve_pins();
}

// Completes the requests that the last checkpoint covers, and requests another checkpoint for the rest.
void Checkpointer::serve_pins() {
  if (pin_waits_.empty()) return;
  std::vector<PinWait> ready, late;
  std::erase_if(pin_waits_, [&](PinWait& wait) {
    bool reached = wait.applied <= replica_.store->state().applied && !replica_.install.switching;
    bool over = replica_.stopping || replica_.now() >= wait.deadline;
    if (reached || over) (reached ? ready : late).push_back(std::move(wait));
    return reached || over;
  });
  if (!pin_waits_.empty() && !running_) wanted_ = true;
  for (PinWait& wait : ready)
    replica_.post([done = std::move(wait.done), state = storage::PinnedState{replica_.store->pin(), compacted_}] {
      done(state);
    });
  Status reason = replica_.stopping ? err_stopped() : err_timeout();
  for (PinWait& wait : late) replica_.post([done = std::move(wait.done), reason] { done(reason); });
}

storage::Cleaner::Hooks Checkpointer::cleaner_hooks() {
  storage::Cleaner::Hooks hooks;
  // A snapshot install has exclusive use of the store until its log is durable and it is acknowledged. A manifest must
  // also never be ahead of the durable log.
  hooks.may_swap = [this] {
    return !replica_.install.switching && replica_.install.acknowledged && replica_.install.log_reset.value == 0 &&
           !replica_.failed() && replica_.store->state().applied <= replica_.raft->durable_index();
  };
  hooks.on_fatal = [this](Status reason) { replica_.fatal(reason); };
  return hooks;
}

void Checkpointer::defragment() {
  defragment_ = Defragment::kWanted;
  wanted_ = true;
  replica_.schedule_iteration();
}

// Only records that a durable manifest lists as obsolete can be removed, so this waits for compaction and then for one
// checkpoint. Waiting for later obsolete records would never finish under steady writes.
void Checkpointer::maybe_defragment() {
  if (defragment_ == Defragment::kNone || replica_.stopping) return;
  if (defragment_ != Defragment::kWritten) {  // no checkpoint is needed if there is nothing to write
    if (replica_.keyspace().compaction_pending() || running_ || last_failed_) return;
    if (replica_.keyspace().stats().deaths_unwritten > 0 ||
        (wanted_ && replica_.state().applied() != replica_.store->state().applied))
      return;
    wanted_ = false;
  }
  defragment_ = Defragment::kNone;
  cleaner_.round([this, began = replica_.now()] {
    replica_.stats.defragment.observe(static_cast<double>(replica_.now() - began) / 1e9);
  });
}

}  // namespace fairlead::node
