#include "server/node/watches.h"

#include <memory>
#include <numeric>
#include <string>
#include <utility>
#include <vector>

#include "base/planted.h"

namespace fairlead::node {
namespace {

constexpr io::Nanos kHistoryRetry = 2 * io::kSecond;
constexpr std::string_view kFirstKey("\0", 1);  // what an empty key means

WatchSendStats::Kind kind_of(const mvcc::WatchMessage& m) {
  if (m.events_end > m.events_begin) return WatchSendStats::kEvents;
  return m.created || m.canceled ? WatchSendStats::kControl : WatchSendStats::kProgress;
}

}  // namespace

mvcc::StreamId Watches::open(WatchSink* sink) {
  mvcc::StreamId id = hub_.open_stream();
  sinks_.emplace(id, sink);
  return id;
}

void Watches::close(mvcc::StreamId stream) {
  if (sinks_.erase(stream) != 0) hub_.close_stream(stream);
}

Status Watches::check(const state::Caller& caller, const mvcc::WatchCreateRequest& request) const {
  if (request.start_revision < 0) return {};  // the hub rejects it, and etcd reports that error first
  return replica_.state().check_read(caller, request.key.empty() ? kFirstKey : request.key, request.range_end);
}

void Watches::create(const state::Caller& caller, mvcc::StreamId stream, const mvcc::WatchCreateRequest& request,
                     Done done) {
  if (check(caller, request).is_ok()) {
    hub_.create(stream, request);
    return done(Status());
  }
  auto range = std::make_shared<std::pair<std::string, std::string>>(request.key, request.range_end);
  mvcc::WatchCreateRequest kept = request;
  kept.key = range->first;
  kept.range_end = range->second;
  barrier_.authorize([this, caller, kept, range] { return check(caller, kept); },
                     [this, stream, kept, range, done = std::move(done)](const Status& status) {
                       if (!sinks_.contains(stream)) return;
                       if (status.is_ok()) hub_.create(stream, kept);
                       done(status);
                     });
}

void Watches::schedule_progress() {
  if (replica_.config.watch_progress_interval <= 0) return;
  replica_.after(replica_.config.watch_progress_interval, [this] {
    hub_.progress_tick();
    schedule_progress();
  });
}

void Watches::on_role_changed() {
  for (const auto& [stream, sink] : sinks_) sink->on_role_changed();
}

// The compaction has taken effect for all other readers. Only freeing its revisions waits.
void Watches::update_pin() {
  const std::optional<int64_t> wanted = hub_.retained_revision();
  if (wanted == pinned_revision_) return;
  if (std::exchange(pinned_revision_, wanted)) {
    replica_.keyspace().unpin(pin_);
    replica_.world.loop->cancel_timer(pin_timer_);
    replica_.schedule_iteration();
  }
  if (!wanted) return;
  pin_ = replica_.keyspace().pin_compacted(*wanted);
  pin_timer_ = replica_.after(kCompactionDelayMax, [this] {
    hub_.end_retention();
    update_pin();
  });
}

void Watches::end_history_reads() {
  history_reads_.cancel_callbacks();
  hub_.end_retention();
  update_pin();
}

void Watches::before_state_replaced(const state::State& next) {
  replica_.stats.watchers_continued += hub_.stats().watchers;
  hub_.continue_on(&next.keyspace());
}

void Watches::deliver() {
  update_pin();
  if (!hub_.has_output()) return;
  const io::Nanos began = replica_.now_precise();
  std::array<uint64_t, WatchSendStats::kKinds> sent{};
  uint64_t events = 0;
  for (const mvcc::WatchBatch& batch : hub_.take()) {
    auto it = sinks_.find(batch.stream);
    if (it == sinks_.end()) continue;
    it->second->on_batch(batch);
    for (const mvcc::WatchMessage& m : batch.messages) {
      ++sent[kind_of(m)];
      events += m.events_end - m.events_begin;
    }
  }
  count_sends(static_cast<double>(replica_.now_precise() - began) / io::kSecond, sent, events);
}

void Watches::count_sends(double seconds, const std::array<uint64_t, WatchSendStats::kKinds>& sent, uint64_t events) {
  const uint64_t all = std::accumulate(sent.begin(), sent.end(), uint64_t{0});
  if (all == 0) return;
  const double mean = seconds / static_cast<double>(all);
  for (size_t kind = 0; kind < sent.size(); ++kind)
    if (sent[kind] > 0) replica_.stats.watch_sends.seconds[kind].observe(mean, sent[kind]);
  const uint64_t with_events = sent[WatchSendStats::kEvents];
  if (events > 0 && with_events > 0)
    replica_.stats.watch_sends.per_event.observe(mean * static_cast<double>(with_events) / static_cast<double>(events),
                                                 with_events);
}

void Watches::read_history() {
  if (replica_.install.switching || !hub_.catching_up()) return;
  for (const mvcc::HistoryRead& read : hub_.catch_up(kHistoryRecordsPerIteration))
    read.scan ? scan_records(read) : read_records(read);
}

void Watches::read_records(const mvcc::HistoryRead& read) {
  auto feed = [this, id = read.id, positions = read.positions](Result<storage::Store::Records> records) {
    mvcc::ColdRecords cold;
    Status status = records.status();
    for (size_t i = 0; status.is_ok() && i < positions.size(); ++i)
      status = cold.add(positions[i], std::move((*records)[i]));
    status.is_ok() ? hub_.feed_records(id, cold) : history_failed(id, status);
  };
  replica_.store->read(replica_.store->pin(), read.positions, history_reads_.guard(std::move(feed)));
}

void Watches::scan_records(const mvcc::HistoryRead& read) {
  auto feed = [this, id = read.id, to = read.to](Result<storage::ScanResult> scan) {
    if (!scan.is_ok()) return history_failed(id, scan.status());
    std::vector<mvcc::ColdRecords::Entry> records;
    for (Bytes& bytes : scan->records) {
      std::string_view in = bytes.view();
      Result<mvcc::KeyRecord> record = mvcc::decode_key_record(in);
      if (!record.is_ok()) return history_failed(id, record.status());
      records.push_back({std::move(bytes), *record});
    }
    if (PLANTED(kHistoryEndsShort) && !records.empty()) records.pop_back();
    hub_.feed_scan(id, records, scan->done ? to : scan->next);
  };
  // The hub's end is exclusive, the store's inclusive.
  const mvcc::Position last =
      read.to.sub > 0 ? mvcc::Position{read.to.main, read.to.sub - 1} : mvcc::Position{read.to.main - 1, INT64_MAX};
  replica_.store->scan(replica_.store->pin(), read.from, last, read.bytes_max, history_reads_.guard(feed));
}

// Damage is permanent, so the affected watchers are canceled and can move to another member. Other errors are retried
// after a delay, to avoid a busy loop.
void Watches::history_failed(uint64_t read, const Status& reason) {
  if (reason.code() == Code::kDataLoss) {
    replica_.logger().error("watch history is damaged; canceling the affected watchers", {{"error", reason.message()}});
    hub_.feed_damaged(read);
    replica_.schedule_iteration();
    return;
  }
  replica_.logger().error("failed to read history for a watcher; retrying", {{"error", reason.message()}});
  replica_.after(kHistoryRetry, history_reads_.guard([this, read] { hub_.feed_failed(read); }));
}

}  // namespace fairlead::node
