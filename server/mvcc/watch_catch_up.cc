// Sends history, from memory or storage, to watchers that are behind.
#include "server/mvcc/history_limits.h"
#include "server/mvcc/watch_impl.h"

namespace fairlead::mvcc {
namespace {

constexpr std::string_view kHistoryDamaged = "fairlead: history is damaged on this member; watch on another one";
constexpr std::string_view kRevisionTooLarge =
    "fairlead: the events of one revision do not fit into the member's memory; read the keys again and watch from "
    "there";

constexpr int64_t kNearbyRevisions = 10'000;  // cursors this close share a scan of storage
constexpr size_t kRecordsAtOnce = 8;          // records read between size checks
constexpr size_t kRecordsAgain = 1000;        // records rescanned once previous values are loaded

}  // namespace

WatchHub::Impl::Prev WatchHub::Impl::previous(const KeyRecord& r, const ColdRecords& values,
                                              std::optional<KeyRecord>& prev, Position& at) const {
  if (!r.tombstone() && r.create == r.position.main) return Prev::kNone;
  auto position = keyspace->previous(r.key, r.position);
  // Only spared watchers get here for a compacted revision.
  if (const int64_t before = r.position.main - 1; spared > 0 && before >= retained_from &&
                                                  before < keyspace->compact_revision() &&
                                                  keyspace->history_limits().floor_above(r.key, {}, before) == 0)
    position = keyspace->position_at(r.key, before);
  if (!position) return Prev::kNone;
  at = *position;
  prev = keyspace->memory_record(r.key, at);
  if (prev) return Prev::kHere;
  const auto* entry = values.find(at);
  if (!entry) return Prev::kMissing;
  prev = entry->record;
  return Prev::kHere;
}

// Delivers one historical record to all matching watchers that share the scan.
template <typename Match>
void WatchHub::Impl::process_record(Step& step, const KeyRecord& record, Match&& match) {
  Encoded encoded{record, std::nullopt, {}, {}};
  std::optional<Prev> state;
  Position prev_at;
  match(record.key, [&](Watcher* w) {
    if (record.position < w->cursor || !wants(*w, record)) return;
    const bool wants_prev = w->prev_kv && (w->spared || record.position.main > keyspace->compact_revision());
    if (wants_prev && !state) state = previous(record, step.values, encoded.prev, prev_at);
    if (wants_prev && *state == Prev::kMissing) {
      request_record(step, record.key, prev_at);
      if (!w->blocked) {
        w->blocked = true;
        advance(*w, record.position);
        step.blocked.push_back(w);
      }
      return;
    }
    if (w->blocked) return;
    const Bytes& event = encoded.get(wants_prev);
    step.bytes += event.size();
    deliver(*w, record, event, encoded.take_memory());
  });
}

// The watcher has seen everything before `next`.
void WatchHub::Impl::advance(Watcher& w, Position next) {
  if (w.cursor < next) w.cursor = next;
  if (w.cursor.main > w.partial_main) flush_partial(w);
}

// A watcher of one key jumps from revision to revision by the index.
size_t WatchHub::Impl::step_one_key(Step& step, Watcher& w) {
  size_t max = limits.records_per_read_max;
  std::vector<Position> positions = keyspace->revisions_of(w.key, w.cursor, max);
  Position next = positions.size() < max ? Position{keyspace->revision() + 1, 0}
                                         : Position{positions.back().main, positions.back().sub + 1};
  size_t bytes_max = step.bytes + limits.scan_bytes;
  for (Position p : positions) {
    if (step.bytes >= bytes_max) {
      next = p;
      break;
    }
    std::optional<KeyRecord> record = keyspace->memory_record(w.key, p);
    if (!record) {
      if (const auto* entry = step.values.find(p)) record = entry->record;
    }
    if (record) {
      process_record(step, *record, [&](std::string_view, auto&& f) { f(&w); });
      continue;
    }
    request_record(step, w.key, p);
    if (!w.blocked) {
      w.blocked = true;
      advance(w, p);
      step.blocked.push_back(&w);
    }
  }
  if (!w.blocked) advance(w, next);
  return positions.size() + 1;
}

void WatchHub::Impl::step_memory(Step& step, const std::vector<Watcher*>& scan_watchers, size_t records) {
  if (scan_watchers.empty()) return;
  WatchMatcher<Watcher> matcher;
  Position from = scan_watchers[0]->cursor;
  for (Watcher* w : scan_watchers) {
    matcher.add(w);
    from = std::min(from, w->cursor);
  }
  auto match = [&](std::string_view key, auto&& f) { matcher.match(key, f); };
  Position next = from, end{keyspace->revision() + 1, 0};
  while (records > 0 && step.bytes < limits.scan_bytes && next < end) {
    size_t some = std::min(records, kRecordsAtOnce);
    next = keyspace->scan_memory(next, some, [&](const KeyRecord& record) { process_record(step, record, match); });
    records -= some;
  }
  for (Watcher* w : scan_watchers) {
    if (!w->blocked) advance(*w, next);
  }
}

void WatchHub::Impl::step_records(Step& step, const std::vector<Watcher*>& scan_watchers, const Job& job) {
  auto match = [&](std::string_view key, auto&& f) {
    for (Watcher* w : scan_watchers) {
      if (w->contains(key)) f(w);
    }
  };
  for (const auto& entry : job.records) process_record(step, entry.record, match);
  for (Watcher* w : scan_watchers) {
    if (!w->blocked) advance(*w, job.next);
  }
}

uint64_t WatchHub::Impl::start_job(Job job, HistoryRead read) {
  uint64_t id = read.id = next_read++;
  for (Watcher* w : job.watchers) {
    set_state(*w, State::kReading);
    w->read = id;
  }
  jobs.emplace(id, std::move(job));
  reads.push_back(std::move(read));
  return id;
}

// Sends the complete revisions. Watchers that lack a record wait for it, and the job keeps the step's input.
void WatchHub::Impl::finish_step(Step& step, const std::vector<Watcher*>& scan_watchers, Job job) {
  for (Watcher* w : scan_watchers) {
    send_complete(*w);
    if (!w->blocked) update_state(*w);
    w->blocked = false;
  }
  if (!step.blocked.empty()) {
    job.watchers = step.blocked;
    HistoryRead read;
    read.positions.assign(step.missing.begin(), step.missing.end());
    start_job(std::move(job), std::move(read));
  }
  if (partial_memory <= event_bytes_max) return;
  // Report this as a compaction, from which clients can recover.
  for (Watcher* w : scan_watchers) {
    if (w->partial.empty()) continue;
    ++canceled_total;
    cancel_as_compacted(*w, w->partial_main + 1, kRevisionTooLarge);
  }
}

void WatchHub::Impl::continue_job(uint64_t id) {
  for (Watcher* w : std::vector<Watcher*>(jobs.at(id).watchers)) cancel_if_compacted(*w);
  Job job = std::move(jobs.at(id));
  jobs.erase(id);
  std::vector<Watcher*> ranges;
  std::vector<Watcher*> scan_watchers;
  for (Watcher* w : job.watchers) {
    w->read = 0;
    bool in_reach = w->one_key || job.scanned || w->cursor >= keyspace->history_in_memory_from();
    if (in_reach && has_capacity(*w->stream)) {
      scan_watchers.push_back(w);
    } else {
      update_state(*w);  // its cursor has not moved
    }
  }
  if (scan_watchers.empty()) return;
  ColdRecords values = std::move(job.values);
  Step step{values, {}, {}, 0};
  if (job.scanned) {
    step_records(step, scan_watchers, job);
  } else {
    for (Watcher* w : scan_watchers) {
      if (w->one_key) {
        step_one_key(step, *w);
      } else {
        ranges.push_back(w);
      }
    }
    step_memory(step, ranges, kRecordsAgain);
  }
  Job next;
  next.scanned = job.scanned;
  next.records = std::move(job.records);
  next.next = job.next;
  // A watcher of one key may have fetched a record whose previous value it still lacks.
  if (!step.blocked.empty() && step.blocked[0]->one_key) {
    const Position cursor = step.blocked[0]->cursor;
    const std::optional<Position> before = keyspace->previous(step.blocked[0]->key, cursor);
    for (const auto& [position, entry] : values)
      if (position >= before.value_or(cursor)) (void)next.values.add(position, entry.bytes);
  }
  finish_step(step, scan_watchers, std::move(next));
}

// Starts disk scans for range watchers whose history is not in memory. Watchers at nearby revisions share a scan.
void WatchHub::Impl::start_scans(std::vector<Watcher*>& behind) {
  std::sort(behind.begin(), behind.end(), [](const Watcher* a, const Watcher* b) {
    return a->cursor != b->cursor ? a->cursor < b->cursor : a->sequence < b->sequence;
  });
  for (size_t begin = 0; begin < behind.size() && jobs.size() < limits.reads_in_flight_max;) {
    size_t end = begin;
    Position from = behind[begin]->cursor;
    Job job;
    while (end < behind.size() && behind[end]->cursor.main - from.main <= kNearbyRevisions)
      job.watchers.push_back(behind[end++]);
    HistoryRead read;
    read.scan = true;
    read.from = from;
    read.to = keyspace->history_in_memory_from();
    read.bytes_max = limits.scan_bytes;
    start_job(std::move(job), std::move(read));
    begin = end;
  }
}

std::vector<HistoryRead> WatchHub::Impl::catch_up(size_t records) {
  step_fan_out(limits.fan_out_step);
  Position memory_from = keyspace->history_in_memory_from();
  std::vector<Watcher*> keys, ranges, behind, lost;
  // Serving the oldest cursors first lets watchers share scans, but new ones could then starve the others. So every
  // second step belongs to the next watcher in turn, and to those that are not behind it.
  const bool in_turn = ++catch_up_steps % 2 == 0;
  auto next = in_turn ? runnable.upper_bound(last_in_turn) : runnable.begin();
  const Watcher* first = nullptr;
  for (size_t unseen = runnable.size(); unseen > 0; --unseen, ++next) {
    if (next == runnable.end()) next = runnable.begin();
    Watcher* w = next->second;
    if (keys.size() + ranges.size() + behind.size() + lost.size() >= limits.riders_per_step_max) break;
    if (!has_capacity(*w->stream)) continue;
    if (in_turn && !first) {
      first = w;
      last_in_turn = w->sequence;
    }
    if (compacted_at(*w) != 0) {
      lost.push_back(w);
    } else if (w->one_key) {
      keys.push_back(w);
    } else if (!first || first->one_key || w->cursor >= first->cursor) {
      (w->cursor >= memory_from ? ranges : behind).push_back(w);
    }
  }
  for (Watcher* w : lost) cancel_if_compacted(*w);
  ColdRecords none;
  size_t left = records;
  for (Watcher* w : keys) {
    if (left == 0 || jobs.size() >= limits.reads_in_flight_max) break;
    Step step{none, {}, {}, 0};
    left -= std::min(left, step_one_key(step, *w));
    finish_step(step, {w}, {});
  }
  if (!ranges.empty() && jobs.size() < limits.reads_in_flight_max) {
    Step step{none, {}, {}, 0};
    step_memory(step, ranges, records);
    finish_step(step, ranges, {});
  }
  if (!behind.empty()) start_scans(behind);
  return std::exchange(reads, {});
}

std::vector<HistoryRead> WatchHub::catch_up(size_t records) { return impl_->catch_up(records); }

bool WatchHub::catching_up() const {
  if (!impl_->reads.empty() || impl_->fan_out.pending()) return true;
  return impl_->jobs.size() < impl_->limits.reads_in_flight_max && !impl_->runnable.empty();
}

void WatchHub::feed_records(uint64_t read, const ColdRecords& records) {
  auto it = impl_->jobs.find(read);
  CHECK(it != impl_->jobs.end(), "a disk read of past events for a watcher completed twice");
  for (const auto& [position, entry] : records) {
    Status status = it->second.values.add(position, entry.bytes);
    CHECK(status.is_ok(), "failed to decode a stored key version that had already been validated");
  }
  impl_->continue_job(read);
}

void WatchHub::feed_scan(uint64_t read, const std::vector<ColdRecords::Entry>& records, Position next) {
  auto it = impl_->jobs.find(read);
  CHECK(it != impl_->jobs.end(), "a disk read of past events for a watcher completed twice");
  it->second.scanned = true;
  it->second.records = records;
  it->second.next = next;
  impl_->continue_job(read);
}

void WatchHub::feed_failed(uint64_t read) {
  auto it = impl_->jobs.find(read);
  CHECK(it != impl_->jobs.end(), "a disk read of past events for a watcher completed twice");
  std::vector<Watcher*> scan_watchers = std::move(it->second.watchers);
  impl_->jobs.erase(it);
  for (Watcher* w : scan_watchers) impl_->update_state(*w);
}

void WatchHub::feed_damaged(uint64_t read) {
  auto it = impl_->jobs.find(read);
  CHECK(it != impl_->jobs.end(), "a disk read of past events for a watcher completed twice");
  std::vector<Watcher*> scan_watchers = it->second.watchers;
  for (Watcher* w : scan_watchers) {
    Stream& s = *w->stream;
    int64_t id = w->id;
    impl_->unregister(*w);
    s.watchers.erase(id);
    WatchMessage& m = impl_->message(s, id, impl_->keyspace->revision());
    m.canceled = true;
    m.cancel_reason = kHistoryDamaged;
  }
  impl_->jobs.erase(read);
}

}  // namespace fairlead::mvcc
