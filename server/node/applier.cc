#include "server/node/applier.h"

#include <utility>

#include "base/failpoint.h"
#include "base/planted.h"
#include "server/state/prefetch.h"

namespace fairlead::node {
namespace {
constexpr size_t kClockEveryEntries = 64;  // reading the clock can cost more than applying an entry
}

void Applier::on_committed(raft::Entries entries) {
  if (entries.empty()) return;
  replica_.marks.committed(entries[entries.size() - 1].index, replica_.now());
  queue_.push_back({std::move(entries), replica_.now()});
}

// Yields for at most a heartbeat interval, because Raft keeps committing and reads and lease renewals wait for apply.
bool Applier::yields_to_watchers() const {
  return hooks_.backlog_full() && replica_.now() - queue_.front().at < replica_.config.heartbeat_interval;
}

void Applier::apply_committed() {
  if (!has_work()) return;
  const io::Nanos began = replica_.now_precise();
  size_t count = 0, steps = 0;
  while (has_work() && !yields_to_watchers() && apply_entry(queue_.front().entries[offset_])) {
    hooks_.on_applied(effects_, began);
    effects_.result.reply = std::monostate();  // it may hold much memory
    const bool finished = !std::holds_alternative<state::RevisionCopied>(effects_.change);
    count += finished ? 1 : 0;
    if (finished && ++offset_ == queue_.front().entries.size()) {
      queue_.pop_front();
      offset_ = 0;
    }
    // Checkpoints and compaction cannot run inside a standby's batch, so they get a chance after each one.
    if ((finished && effects_.envelope.kind == state::kEntryBatch) ||
        (++steps % kClockEveryEntries == 0 && replica_.now_precise() - began > kApplyTimePerIteration)) {
      replica_.schedule_iteration();
      break;
    }
  }
  if (count == 0) return;
  replica_.raft->applied(replica_.state().applied());
  last_applied_at_ = replica_.now();
  count_batch(count, replica_.now_precise() - began);
}

bool Applier::apply_entry(const raft::Entry& entry) {
  if (offset_ % state::kPrefetchEntries == 0)
    state::prefetch_keys(replica_.keyspace(), queue_.front().entries, offset_);
  switch (replica_.state_.apply(entry, cold_, kApplyKeysPerIteration, effects_)) {
    case state::State::Progress::kNeedsRecords:
      fetch_missing();
      return false;
    case state::State::Progress::kUnfinished:
      if (std::holds_alternative<state::RevisionCopied>(effects_.change)) return true;
      replica_.schedule_iteration();
      return false;
    case state::State::Progress::kApplied:
      break;
  }
  if (PLANTED(kApplyTwice) && !replica_.is_first_start() && entry.index == replica_.store->state().applied + 1 &&
      cold_.empty()) {
    if (const auto* command = std::get_if<mvcc::Command>(&effects_.change))
      replica_.keyspace().apply(*command, entry.index, cold_, effects_.result);
  }
  if (!cold_.empty()) cold_ = {};
  if (effects_.repeated)
    ++replica_.stats.proposals_repeated;
  else if (effects_.operation != state::kOpUnknown)
    ++batch_operations_[effects_.operation][effects_.result.status.is_ok()];
  return true;
}

void Applier::fetch_missing() {
  paused_ = true;
  if (effects_.drop_records) cold_.clear();
  ++replica_.stats.apply_parks;
  replica_.stats.cold_reads += effects_.missing.size();
  auto resume = [this, wanted = effects_.missing](Result<storage::Store::Records> records) {
    if (records.code() == Code::kDataLoss && hooks_.awaits_repair(records.status())) return;
    if (!records.is_ok()) return replica_.fatal(records.status());
    for (size_t i = 0; i < wanted.size(); ++i)
      if (Status s = cold_.add(wanted[i], std::move((*records)[i])); !s.is_ok()) return replica_.fatal(s);
    if (!replica_.install.switching) paused_ = false;
    replica_.schedule_iteration();
  };
  replica_.store->read(replica_.store->pin(), std::exchange(effects_.missing, {}), fetches_.guard(std::move(resume)));
}

void Applier::count_batch(size_t entries, io::Nanos took) {
  replica_.stats.proposals_applied = replica_.state().applied().value;
  const double mean_seconds = static_cast<double>(took) / 1e9 / static_cast<double>(entries);
  for (size_t op = 0; op < state::kOperationCount; ++op)
    for (bool ok : {false, true})
      if (uint64_t n = std::exchange(batch_operations_[op][ok], 0); n > 0)
        replica_.stats.apply.observe(static_cast<state::Operation>(op), ok, mean_seconds, n);
  if (took <= replica_.config.slow_apply) return;
  ++replica_.stats.slow_applies;
  replica_.logger().warn("apply request took too long",
                         {{"took-ms", took / io::kMillisecond},
                          {"entries", entries},
                          {"expected-duration-ms", replica_.config.slow_apply / io::kMillisecond}});
}

// Runs one step of a pending compaction. Returns true if more work remains.
bool Applier::compact_some() {
  if (!replica_.keyspace().compaction_pending()) return false;
  io::Nanos began = replica_.now_precise();
  if (compaction_since_ == 0) compaction_since_ = began;
  FAILPOINT(compactBeforeCommitBatch);
  bool more = replica_.keyspace().compact_slice(kCompactKeysPerIteration);
  FAILPOINT(compactAfterCommitBatch);
  io::Nanos now = replica_.now_precise();
  replica_.stats.compaction_slice_ms.observe(static_cast<double>(now - began) / 1e6);
  if (!replica_.keyspace().compaction_pending()) {
    FAILPOINT(compactBeforeSetFinishedCompact);
    replica_.stats.compaction_ms.observe(static_cast<double>(now - std::exchange(compaction_since_, 0)) / 1e6);
    replica_.stats.compaction_last_unix_s = replica_.world.loop->wall_ms() / 1000;
    FAILPOINT(compactAfterSetFinishedCompact);
  }
  return more;
}

void Applier::replace_state(state::State next) {
  fetches_.cancel_callbacks();
  cold_.clear();
  queue_.clear();
  offset_ = 0;
  replica_.state_ = std::move(next);
  replica_.stats.proposals_applied = replica_.state().applied().value;
}

}  // namespace fairlead::node
