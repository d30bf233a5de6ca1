#include "server/mvcc/watch.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/planted.h"
#include "server/mvcc/history_limits.h"
#include "server/mvcc/proto_encode.h"
#include "server/mvcc/watch_impl.h"

namespace fairlead::mvcc {
namespace {

constexpr size_t kStreamBytes = 2048;  // with its call
constexpr size_t kExpectedMessagesMax = 256;
constexpr int64_t kInvalidId = -1;
// The work of a fan-out is counted in events. It includes what sending them will cost.
constexpr size_t kWorkPerWatcher = 2;
constexpr size_t kWorkPerStream = 12;  // a system call, if it has a connection of its own
constexpr size_t kBytesPerWork = 512;

}  // namespace

WatchHub::WatchHub(const Keyspace* keyspace, const WatchLimits& limits) : impl_(std::make_unique<Impl>()) {
  impl_->keyspace = keyspace;
  impl_->limits = limits;
  impl_->compact_revision = keyspace->compact_revision();
}
WatchHub::~WatchHub() = default;

void WatchHub::set_memory_limits(size_t watcher_bytes, size_t event_bytes) {
  impl_->watcher_bytes_max = watcher_bytes;
  impl_->event_bytes_max = event_bytes;
}

StreamId WatchHub::open_stream() {
  StreamId id = impl_->next_stream++;
  auto stream = std::make_unique<Stream>();
  stream->id = stream->out.stream = id;
  impl_->streams.emplace(id, std::move(stream));
  return id;
}

void WatchHub::close_stream(StreamId id) {
  auto it = impl_->streams.find(id);
  CHECK(it != impl_->streams.end(), "watch stream closed twice");
  Stream& s = *it->second;
  for (auto& [watch_id, w] : s.watchers) impl_->unregister(*w);
  impl_->pending_events -= s.pending_events;
  impl_->dirty.erase(std::remove(impl_->dirty.begin(), impl_->dirty.end(), &s), impl_->dirty.end());
  impl_->progress_waiting.erase(id);
  impl_->streams.erase(it);
}

void WatchHub::set_ready(StreamId id, bool ready) {
  Stream& s = *impl_->streams.at(id);
  if (s.ready == ready) return;
  s.ready = ready;
  s.ready_until = impl_->keyspace->revision();
  if (s.not_live == 0) return;
  for (auto& [watch_id, w] : s.watchers) {
    if (ready && w->state == State::kParked) impl_->set_state(*w, State::kRunnable);
    if (!ready && w->state == State::kRunnable) impl_->set_state(*w, State::kParked);
  }
}

void WatchHub::refuse(StreamId stream, std::string_view reason) {
  WatchMessage& m = impl_->message(*impl_->streams.at(stream), kInvalidId, impl_->keyspace->revision());
  m.created = m.canceled = true;
  m.cancel_reason = reason;
}

void WatchHub::create(StreamId stream, const WatchCreateRequest& r) {
  Stream& s = *impl_->streams.at(stream);
  int64_t now = impl_->keyspace->revision();
  bool one_key = r.range_end.empty(), open = r.range_end == std::string_view("\0", 1);
  std::string_view key = r.key.empty() ? std::string_view("\0", 1) : r.key;
  std::string_view refused;
  if (r.start_revision < 0) {
    refused = "etcdserver: mvcc: required revision has been compacted";
  } else if (!one_key && !open && key >= r.range_end) {
    refused = "mvcc: watcher range is empty";
  } else if (r.watch_id != 0 && s.watchers.contains(r.watch_id)) {
    refused = "mvcc: duplicate watch ID provided on the WatchStream";
  } else if (impl_->watchers >= impl_->limits.watchers_max ||
             stats().bytes + watcher_memory(key, r.range_end) > impl_->watcher_bytes_max) {
    ++impl_->refused_total;
    refused = "etcdserver: too many watchers";
  }
  if (!refused.empty()) return refuse(stream, refused);
  auto w = std::make_unique<Watcher>();
  w->stream = &s;
  w->sequence = impl_->next_sequence++;
  w->key = key;
  if (!one_key && !open) w->end = r.range_end;
  w->one_key = one_key;
  w->open = open;
  w->prev_kv = r.prev_kv;
  w->no_put = r.no_put;
  w->no_delete = r.no_delete;
  w->progress_notify = r.progress_notify;
  w->fragment = r.fragment;
  w->start = r.start_revision > 0 ? r.start_revision : now + 1;
  w->requested_start = r.start_revision;
  w->id = r.watch_id;
  if (w->id == 0) {
    while (s.watchers.contains(s.next_id)) ++s.next_id;
    w->id = s.next_id++;
  }
  impl_->message(s, w->id, now).created = true;
  ++impl_->watchers;
  impl_->watcher_bytes += watcher_memory(w->key, w->end);
  Watcher& watcher = *w;
  s.watchers.emplace(w->id, std::move(w));
  impl_->add_live(watcher);  // new watchers count as live until shown to be behind
  if (watcher.start <= now) {
    watcher.started_behind = true;
    impl_->resume_from(watcher, {watcher.start, 0});
    impl_->cancel_if_compacted(watcher);
  }
}

void WatchHub::cancel(StreamId stream, int64_t watch_id) {
  Stream& s = *impl_->streams.at(stream);
  if (s.watchers.contains(watch_id)) impl_->send_backlog(*s.watchers.at(watch_id));
  auto it = s.watchers.find(watch_id);
  if (it == s.watchers.end()) return;
  impl_->unregister(*it->second);
  s.watchers.erase(it);
  impl_->message(s, watch_id, impl_->keyspace->revision()).canceled = true;
}

// ---- Fan-out ----

// The watcher has seen every revision so far.
void WatchHub::Impl::add_live(Watcher& w) {
  auto join = [this](Watcher& joining) {
    joining.cursor = {std::max(joining.start, keyspace->revision() + 1), 0};
    fan_out.add(joining);
  };
  if (fan_out.has_group(w)) return join(w);
  const std::vector<Watcher*>& same_range = live.add(&w);
  if (same_range.size() <= limits.direct_watchers_max) return;
  for (Watcher* other : std::vector<Watcher*>(same_range)) {
    live.remove(other);
    join(*other);
  }
}

// Whether the stream takes a revision from a backlog. `previous_bytes`: of the watcher's last one in this visit.
// The fan-out itself may fill the stream. Its other watchers must not become cursors by that, which a compaction would
// cancel. So it gets what applied() would have queued at once: stream_bytes_max, and one revision for each watcher.
bool WatchHub::Impl::admit(Stream& s, int64_t revision, size_t previous_bytes) const {
  if (has_capacity(s)) {
    s.excess_bytes = 0;
    return true;
  }
  if (!s.ready && revision > s.ready_until) return false;
  s.excess_bytes += previous_bytes;
  return previous_bytes == 0 || s.excess_bytes < limits.stream_bytes_max;
}

// Sends what the watcher lacks of its backlog, or makes it a cursor, which may destroy it. Returns the work done.
size_t WatchHub::Impl::send_backlog(Watcher& w) {
  if (!w.group) return 0;
  size_t work = kWorkPerWatcher + (w.stream->dirty ? 0 : kWorkPerStream);
  size_t previous_bytes = 0;
  for (auto it = w.group->backlog_from(std::max(w.cursor.main, w.start)); it != w.group->backlog.end(); ++it) {
    size_t bytes = 0;
    bool cold_prev = false;
    for (const BacklogEvent& event : it->events) {
      if (w.filters(event.tombstone)) continue;
      bytes += (w.prev_kv ? event.with_prev : event.plain).size();
      cold_prev = cold_prev || (w.prev_kv && event.with_prev.empty());
    }
    work += it->events.size() + bytes / kBytesPerWork;
    if (cold_prev || (bytes > 0 && !admit(*w.stream, it->revision, std::exchange(previous_bytes, bytes)))) {
      send_complete(w);
      resume_from(w, {it->revision, 0});
      cancel_if_compacted(w);
      return work;
    }
    if (w.complete_bytes + bytes > limits.message_bytes) send_complete(w);
    for (const BacklogEvent& event : it->events) {
      if (!w.filters(event.tombstone)) w.complete.push_back(w.prev_kv ? event.with_prev : event.plain);
    }
    w.complete_bytes += bytes;
    w.cursor = {it->revision + 1, 0};
  }
  send_complete(w);
  w.complete = std::vector<Bytes>();  // else every watcher keeps room for the longest backlog
  return work;
}

bool WatchHub::backlog_full() const { return impl_->backlog_full(); }

// ---- Live ----

// The only event of a revision is queued at once, which saves a second pass over the watchers.
void WatchHub::Impl::offer_event(const Event& event, bool is_only_event) {
  Encoded encoded{event.record, std::nullopt, {}, {}};
  const int64_t revision = event.record.position.main;
  bool cold_prev = false, prev_known = false;
  live.match(event.record.key, [&](Watcher* w) {
    if (w->blocked || !wants(*w, event.record)) return;
    if (w->prev_kv && event.has_prev && !prev_known) {
      prev_known = true;
      encoded.prev = keyspace->event_prev(event);
      cold_prev = !encoded.prev;
    }
    // A stream that is full, or a previous value that is not in memory: the watcher continues from history, with the
    // whole of this revision. A stream that had room for one of its watchers takes the revision for all of them.
    const bool has_room = has_capacity(*w->stream) || (is_only_event && w->stream->admitted_revision == revision);
    w->blocked = !has_room || live_memory > event_bytes_max || (w->prev_kv && cold_prev);
    if ((w->blocked || !is_only_event) && !std::exchange(w->listed, true)) touched.push_back(w);
    if (w->blocked) return;
    if (is_only_event) {
      w->stream->admitted_revision = revision;
      send_event(*w, encoded.get(w->prev_kv));
    } else {
      w->complete.push_back(encoded.get(w->prev_kv));
    }
    live_memory += encoded.take_memory();
  });
}

void WatchHub::Impl::applied(const ApplyResult& result) {
  touched.clear();
  if (dirty.empty()) live_memory = 0;
  if (result.events_omitted) demote_affected(result);
  for (const Event& event : result.events) offer_event(event, result.events.size() == 1);
  for (Watcher* w : touched) {
    w->listed = false;
    if (w->blocked) {
      w->blocked = false;
      clear_events(w->complete);
      resume_from(*w, {result.revision, 0});
    } else {
      send_complete(*w);
    }
  }
  const size_t full_at = backlog_full() ? fan_out.revisions() : SIZE_MAX;
  for (const Event& event : result.events) fan_out.append(*keyspace, event);
  if (fan_out.revisions() > full_at) {
    while (backlog_full()) step_fan_out(limits.fan_out_step);
  }
  if (keyspace->compact_revision() != compact_revision) {
    const int64_t before = std::exchange(compact_revision, keyspace->compact_revision());
    if (not_live > 0 && may_retain) spare_cursors(before);
    if (not_live > 0) cancel_compacted();
  }
}

// An entry with too many events to go through in one turn: they are read from history, in steps.
// Watchers of other keys stay live, because a floor may cancel a cursor.
void WatchHub::Impl::demote_affected(const ApplyResult& result) {
  step_fan_out(SIZE_MAX);
  for (auto& [id, s] : streams) {
    for (auto& [watch_id, w] : s->watchers) {
      if (w->state == State::kLive && w->overlaps(result.omitted_first, result.omitted_last))
        resume_from(*w, {result.revision, 0});
    }
  }
}

void WatchHub::Impl::spare_cursors(int64_t compacted_before) {
  if (spared == 0) retained_from = INT64_MAX;
  for (auto& [id, s] : streams) {
    if (s->not_live == 0) continue;
    for (auto& [watch_id, w] : s->watchers) {
      const int64_t next = std::max(w->cursor.main, w->start);
      if (w->state == State::kLive || w->started_behind || w->spared || next > compact_revision) continue;
      w->spared = true;
      ++spared;
      retained_from = std::min(retained_from, std::max(next - 1, compacted_before));
    }
  }
}

void WatchHub::enable_retention() { impl_->may_retain = true; }

std::optional<int64_t> WatchHub::retained_revision() const {
  return impl_->spared > 0 ? std::optional(impl_->retained_from) : std::nullopt;
}

void WatchHub::end_retention() {
  if (std::exchange(impl_->spared, 0) == 0) return;
  for (auto& [id, s] : impl_->streams)
    for (auto& [watch_id, w] : s->watchers) w->spared = false;
  impl_->cancel_compacted();
}

// Cursors whose next revision is gone.
void WatchHub::Impl::cancel_compacted() {
  for (auto& [id, s] : streams) {
    if (s->not_live == 0) continue;
    for (auto it = s->watchers.begin(); it != s->watchers.end();) cancel_if_compacted(*(it++)->second);
  }
}

// Where the history of a cursor's range begins, if that is after its next revision; else 0.
// Floors rise with every put, so they are looked at when the cursor is about to read.
int64_t WatchHub::Impl::compacted_at(const Watcher& w) const {
  const int64_t next = std::max(w.cursor.main, w.start);
  const int64_t floor =
      PLANTED(kWatchBelowFloor) ? 0 : keyspace->history_limits().floor_above(w.key, w.range_end(), next);
  const int64_t compacted = std::max(keyspace->compact_revision(), floor);
  return next < (w.spared ? floor : compacted) ? compacted : 0;
}

void WatchHub::Impl::cancel_if_compacted(Watcher& w) {
  const int64_t compacted = w.state == State::kLive ? 0 : compacted_at(w);
  if (compacted != 0) cancel_as_compacted(w, compacted, {});
}

void WatchHub::Impl::cancel_as_compacted(Watcher& w, int64_t compacted, std::string_view reason) {
  unregister(w);
  WatchMessage& m = message(*w.stream, w.id, 0);
  m.canceled = true;
  m.compact_revision = compacted;
  m.cancel_reason = reason;
  w.stream->watchers.erase(m.watch_id);
}

void WatchHub::applied(const ApplyResult& result) { impl_->applied(result); }

void WatchHub::continue_on(const Keyspace* later) {
  CHECK(later->revision() >= impl_->keyspace->revision(), "a snapshot must not lower the revision");
  impl_->step_fan_out(SIZE_MAX);
  int64_t seen = impl_->keyspace->revision();  // by every live watcher
  if (PLANTED(kWatchJump)) seen = later->revision();
  impl_->keyspace = later;
  impl_->jobs.clear();
  impl_->reads.clear();
  for (auto& [id, s] : impl_->streams) {
    for (auto& [watch_id, w] : s->watchers) {
      if (w->state == State::kLive) w->cursor = {seen + 1, 0};
      impl_->update_state(*w);
    }
  }
  impl_->compact_revision = later->compact_revision();
  if (impl_->not_live > 0) impl_->cancel_compacted();
}

// ---- Progress ----

bool WatchHub::Impl::synced(const Stream& s) const {
  if (s.not_live > 0) return false;
  return std::all_of(s.watchers.begin(), s.watchers.end(),
                     [&](const auto& entry) { return entry.second->requested_start <= keyspace->revision(); });
}

// False if it has to wait. It does not wait for the fan-out, which may never be idle under steady writes.
bool WatchHub::Impl::send_progress(Stream& s) {
  if (!synced(s)) return false;
  if (fan_out.pending()) {
    for (auto it = s.watchers.begin(); it != s.watchers.end();) send_backlog(*(it++)->second);
    if (s.not_live > 0) return false;
  }
  if (!s.watchers.empty()) message(s, kInvalidId, keyspace->revision());
  return true;
}

void WatchHub::request_progress(StreamId stream) {
  Stream& s = *impl_->streams.at(stream);
  if (s.watchers.empty()) return;  // as etcd: nobody to answer for
  // In its place among the stream's other answers where that can be.
  if (impl_->send_progress(s)) return;
  s.progress_wanted = true;
  impl_->progress_waiting.insert(stream);
}

void WatchHub::Impl::send_requested_progress() {
  for (auto it = progress_waiting.begin(); it != progress_waiting.end();) {
    Stream& s = *streams.at(*it);
    if (!send_progress(s)) {
      ++it;
      continue;
    }
    s.progress_wanted = false;
    it = progress_waiting.erase(it);
  }
}

void WatchHub::Impl::tick(Stream& s) {
  for (auto it = s.watchers.begin(); fan_out.pending() && it != s.watchers.end();) {
    Watcher& w = *(it++)->second;
    if (w.progress_notify && !w.sent_since_tick) send_backlog(w);
  }
  for (auto& [id, w] : s.watchers) {
    if (!w->progress_notify) continue;
    if (w->state == State::kLive && !w->sent_since_tick && w->requested_start <= keyspace->revision()) {
      message(s, w->id, keyspace->revision());
    }
    w->sent_since_tick = false;
  }
}

void WatchHub::progress_tick() {
  for (auto& [id, s] : impl_->streams) impl_->tick(*s);
}
void WatchHub::progress_tick(StreamId stream) { impl_->tick(*impl_->streams.at(stream)); }

// ---- Output ----

std::vector<WatchBatch> WatchHub::take() {
  impl_->send_requested_progress();
  std::vector<WatchBatch> out;
  out.reserve(impl_->dirty.size());
  for (Stream* s : impl_->dirty) {
    s->dirty = false;
    impl_->pending_events -= std::exchange(s->pending_events, 0);
    s->expected_messages = std::min(s->out.messages.size(), kExpectedMessagesMax);
    out.push_back(std::move(s->out));
    s->out = {};
    s->out.stream = s->id;
  }
  impl_->dirty.clear();
  return out;
}

bool WatchHub::has_output() const {
  return !impl_->dirty.empty() || std::any_of(impl_->progress_waiting.begin(), impl_->progress_waiting.end(),
                                              [&](StreamId id) { return impl_->synced(*impl_->streams.at(id)); });
}

WatchStats WatchHub::stats() const {
  return {impl_->watchers,      impl_->not_live,       impl_->streams.size(),
          impl_->events_total,  impl_->pending_events, impl_->watcher_bytes + impl_->streams.size() * kStreamBytes,
          impl_->refused_total, impl_->canceled_total};
}

std::vector<WatchLag> WatchHub::lags(size_t watchers_max) const {
  std::vector<WatchLag> out;
  size_t looked_at = 0;
  for (const auto& [id, s] : impl_->streams) {
    if (s->not_live == 0) continue;
    WatchLag lag;
    lag.stream = id;
    lag.ready = s->ready;
    lag.watchers = s->watchers.size();
    lag.cursors = s->not_live;
    const Watcher* farthest = nullptr;
    for (const auto& [watch_id, w] : s->watchers) {
      if (looked_at >= watchers_max) break;
      ++looked_at;
      if (w->state != State::kLive && (!farthest || w->cursor < farthest->cursor)) farthest = w.get();
    }
    if (!farthest) break;
    lag.watch_id = farthest->id;
    lag.key = farthest->key;
    lag.range_end = farthest->range_end();
    lag.next_revision = farthest->cursor.main;
    out.push_back(std::move(lag));
  }
  return out;
}

}  // namespace fairlead::mvcc
