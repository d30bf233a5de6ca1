// The state of WatchHub, which matches events to watchers. A synced ("live") watcher receives events as entries are
// applied. An unsynced one reads history from its cursor. It collects the events of an incomplete revision in
// `partial`, and moves them to `complete` to be sent. A Position is a main revision and a sub-revision.
#pragma once

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "base/planted.h"
#include "server/mvcc/proto_encode.h"
#include "server/mvcc/watch_match.h"
#include "server/mvcc/watch_stream.h"

namespace fairlead::mvcc {
namespace watch_internal {

constexpr size_t kQueuedEventBytes = 128;  // per-watcher overhead of an event in a send queue
constexpr size_t kEventBlockBytes = 64;    // allocation overhead of an encoded event
// Estimates a watcher's memory, including its entries in the stream and in the matcher, which copies the range.
inline size_t watcher_memory(std::string_view key, std::string_view end) { return 640 + 2 * (key.size() + end.size()); }

// Releases excess capacity, so that one large revision does not permanently increase a watcher's memory.
inline void clear_events(std::vector<Bytes>& events) {
  constexpr size_t kKeptMax = 4;
  events.clear();
  if (events.capacity() > kKeptMax) events.shrink_to_fit();
}

struct Job {  // a disk read of history, and the watchers that wait for it
  std::vector<Watcher*> watchers;
  bool scanned = false;  // `records` and `next` are valid
  std::vector<ColdRecords::Entry> records;
  Position next;       // where the scan stopped
  ColdRecords values;  // individual records read from disk
};

// Lazily encodes one event with and without its previous value.
struct Encoded {
  const KeyRecord& record;
  std::optional<KeyRecord> prev;
  Bytes plain, with_prev;
  size_t uncounted = 0;  // bytes allocated since the last take_memory()

  size_t take_memory() { return kQueuedEventBytes + std::exchange(uncounted, 0); }
  const Bytes& get(bool want_prev) {
    Bytes& bytes = want_prev && prev ? with_prev : plain;
    if (!bytes.empty()) return bytes;
    bytes = encode_watch_event(record, want_prev && prev ? &*prev : nullptr);
    uncounted += kEventBlockBytes + bytes.size();
    return bytes;
  }
};

}  // namespace watch_internal

using watch_internal::clear_events;
using watch_internal::Encoded;
using watch_internal::Job;
using watch_internal::State;
using watch_internal::Stream;
using watch_internal::Watcher;
using watch_internal::watcher_memory;

struct WatchHub::Impl {
  const Keyspace* keyspace;
  WatchLimits limits;
  std::map<StreamId, std::unique_ptr<Stream>> streams;
  StreamId next_stream = 1;
  uint64_t next_sequence = 1;
  uint64_t next_read = 1;
  WatchMatcher<Watcher> live;             // synced watchers, which receive events as entries are applied
  WatchFanOut<Watcher> fan_out;           // synced watchers of heavily watched ranges (see Fan-out below)
  std::map<uint64_t, Watcher*> runnable;  // unsynced watchers that can make progress, in creation order
  uint64_t last_in_turn = 0;              // sequence of the runnable watcher that had the last turn
  uint64_t catch_up_steps = 0;
  std::map<uint64_t, Job> jobs;
  std::vector<HistoryRead> reads;       // to be returned by the next catch_up
  std::vector<Stream*> dirty;           // streams with pending output
  std::set<StreamId> progress_waiting;  // streams with an unanswered progress request
  std::vector<Watcher*> touched;        // watchers that match the entry being applied
  int64_t compact_revision = -1;
  bool may_retain = false;
  size_t spared = 0;          // number of watchers with that flag
  int64_t retained_from = 0;  // They need the state at this revision, and all later ones.
  size_t watchers = 0;
  size_t not_live = 0;  // number of unsynced watchers
  uint64_t events_total = 0;
  uint64_t pending_events = 0;
  size_t watcher_bytes = 0, watcher_bytes_max = SIZE_MAX;
  size_t partial_memory = 0;  // total over all unsynced watchers
  size_t live_memory = 0;     // event memory of synced watchers since output was last collected
  size_t event_bytes_max = SIZE_MAX;
  uint64_t refused_total = 0, canceled_total = 0;

  // ---- Output ----
  WatchMessage& message(Stream& s, int64_t id, int64_t revision) {
    if (!s.dirty) {
      s.dirty = true;
      dirty.push_back(&s);
      s.out.messages.reserve(s.expected_messages);
      s.out.events.reserve(s.expected_messages);
    }
    WatchMessage& m = s.out.messages.emplace_back();
    m.watch_id = id;
    m.revision = revision;
    m.events_begin = m.events_end = s.out.events.size();
    return m;
  }
  void send_complete(Watcher& w) {
    if (w.complete.empty()) return;
    Stream& s = *w.stream;
    WatchMessage& m = message(s, w.id, keyspace->revision());
    m.may_split = w.fragment;
    for (Bytes& event : w.complete) {
      s.out.bytes += event.size();
      s.out.events.push_back(std::move(event));
    }
    m.events_end = s.out.events.size();
    events_total += w.complete.size();
    pending_events += w.complete.size();
    s.pending_events += w.complete.size();
    clear_events(w.complete);
    w.complete_bytes = 0;
    w.sent_since_tick = true;
  }
  void send_event(Watcher& w, const Bytes& event) {
    Stream& s = *w.stream;
    WatchMessage& m = message(s, w.id, keyspace->revision());
    m.may_split = w.fragment;
    s.out.bytes += event.size();
    // Consecutive messages of a stream share one reference, which saves two atomic operations for each.
    if (s.out.events.empty() || s.out.events.back().data() != event.data()) s.out.events.push_back(event);
    m.events_end = s.out.events.size();
    m.events_begin = m.events_end - 1;
    ++events_total;
    ++pending_events;
    ++s.pending_events;
    w.sent_since_tick = true;
  }
  bool has_capacity(const Stream& s) const { return s.ready && s.out.bytes < limits.stream_bytes_max; }

  // ---- States ----
  void add_live(Watcher& w);
  void remove_live(Watcher& w) { w.group ? fan_out.remove(w) : live.remove(&w); }
  void set_state(Watcher& w, State state) {
    if (w.state == state) return;
    if (w.state == State::kLive) {
      remove_live(w);
      ++not_live;
      ++w.stream->not_live;
    }
    if (w.state == State::kRunnable) runnable.erase(w.sequence);
    w.state = state;
    if (state == State::kLive) {
      w.started_behind = false;
      spared -= std::exchange(w.spared, false);
      add_live(w);
      --not_live;
      --w.stream->not_live;
    }
    if (state == State::kRunnable) runnable.emplace(w.sequence, &w);
  }
  // Moves an unsynced watcher to the state that matches its position and its stream.
  void update_state(Watcher& w) {
    w.read = 0;
    // Deliberate fault injection: tests enable kWatchGap to prove that they detect a skipped revision.
    bool skips_revision = PLANTED(kWatchGap) && w.partial.empty() && w.cursor.main == keyspace->revision();
    if (w.cursor.main > keyspace->revision() || skips_revision) {
      CHECK(w.partial.empty(), "a watcher must become synced at a revision boundary");
      set_state(w, State::kLive);
    } else {
      set_state(w, w.stream->ready ? State::kRunnable : State::kParked);
    }
  }
  void resume_from(Watcher& w, Position cursor) {
    w.cursor = cursor;
    update_state(w);
  }
  void unregister(Watcher& w) {  // call before destroying the watcher
    if (w.state == State::kLive) {
      remove_live(w);
    } else {
      --not_live;
      --w.stream->not_live;
    }
    if (w.state == State::kRunnable) runnable.erase(w.sequence);
    if (w.state == State::kReading) {
      auto& list = jobs.at(w.read).watchers;
      list.erase(std::find(list.begin(), list.end(), &w));
    }
    --watchers;
    spared -= std::exchange(w.spared, false);
    watcher_bytes -= watcher_memory(w.key, w.end);
    partial_memory -= w.partial_memory;
  }

  bool wants(const Watcher& w, const KeyRecord& r) const {
    return r.position.main >= w.start && !w.filters(r.tombstone());
  }

  void deliver(Watcher& w, const KeyRecord& r, const Bytes& event, size_t memory) {
    if (w.partial_main != r.position.main) {
      flush_partial(w);
      w.partial_main = r.position.main;
    }
    w.partial.push_back(event);
    w.partial_bytes += event.size();
    w.partial_memory += memory;
    partial_memory += memory;
  }
  // Called at the end of a revision. Limits the message size, because clients reject oversized messages and retry.
  void flush_partial(Watcher& w) {
    if (w.complete_bytes + w.partial_bytes > limits.message_bytes) send_complete(w);
    w.complete.insert(w.complete.end(), std::make_move_iterator(w.partial.begin()),
                      std::make_move_iterator(w.partial.end()));
    w.complete_bytes += std::exchange(w.partial_bytes, 0);
    partial_memory -= std::exchange(w.partial_memory, 0);
    clear_events(w.partial);
  }

  void offer_event(const Event& event, bool is_only_event);  // queues the event for the matching synced watchers
  void applied(const ApplyResult& result);
  void demote_affected(const ApplyResult& result);  // marks watchers as unsynced if a very large entry affects them
  void spare_cursors(int64_t compacted_before);
  void cancel_compacted();
  int64_t compacted_at(const Watcher& w) const;  // the compaction revision if `w` needs compacted events, otherwise 0
  void cancel_if_compacted(Watcher& w);
  void cancel_as_compacted(Watcher& w, int64_t compacted, std::string_view reason);
  bool synced(const Stream& s) const;
  void send_requested_progress();
  bool send_progress(Stream& s);
  void tick(Stream& s);  // sends the periodic progress notifications

  // ---- Fan-out: a heavily watched range queues its events once, in a "backlog", and sends them in steps ----
  bool backlog_full() const {
    return fan_out.pending() &&
           (fan_out.revisions() >= limits.backlog_revisions_max || fan_out.bytes() >= limits.backlog_bytes_max);
  }
  void step_fan_out(size_t budget) {
    fan_out.step(budget, [this](Watcher& w) { return send_backlog(w); });
  }
  size_t send_backlog(Watcher& w);  // returns the amount of work done
  // Returns whether `s` has room for one watcher's events of `revision`. `previous_bytes` is the size of the previous
  // revision that the same send_backlog() call sent, or 0 if it has sent none.
  bool admit(Stream& s, int64_t revision, size_t previous_bytes) const;

  // ---- Catching up ----
  enum class Prev : uint8_t { kNone, kHere, kMissing };  // an event's previous value: none, in memory, or on disk
  Prev previous(const KeyRecord& r, const ColdRecords& values, std::optional<KeyRecord>& prev, Position& at) const;
  struct Step {  // one bounded batch of catch-up work
    const ColdRecords& values;
    std::vector<Watcher*> blocked;  // watchers that need a record from disk
    std::set<Position> missing;
    size_t bytes = 0;
    size_t missing_bytes = 0;
  };
  void request_record(Step& step, std::string_view key, Position position) const {
    if (step.missing.size() >= limits.records_per_read_max || step.missing_bytes > limits.scan_bytes) return;
    if (step.missing.insert(position).second) step.missing_bytes += keyspace->record_bytes(key, position);
  }
  template <typename Match>
  void process_record(Step& step, const KeyRecord& record, Match&& match);
  void advance(Watcher& w, Position next);      // moves the cursor forward
  size_t step_one_key(Step& step, Watcher& w);  // catches up a single-key watcher through the index
  // step_memory() delivers history that is in memory; step_records() delivers what `job` has read from disk.
  void step_memory(Step& step, const std::vector<Watcher*>& scan_watchers, size_t records);
  void step_records(Step& step, const std::vector<Watcher*>& scan_watchers, const Job& job);
  void finish_step(Step& step, const std::vector<Watcher*>& scan_watchers, Job job);
  void continue_job(uint64_t id);
  uint64_t start_job(Job job, HistoryRead read);
  void start_scans(std::vector<Watcher*>& behind);
  std::vector<HistoryRead> catch_up(size_t records);
};

}  // namespace fairlead::mvcc
