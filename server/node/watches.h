// Manages watch streams. mvcc::WatchHub matches events to watchers. This class checks permissions, passes the hub's
// batches to their sinks, and reads history that is no longer in memory.
#pragma once

#include <array>
#include <map>
#include <optional>
#include <string_view>

#include "base/lifetime.h"
#include "server/mvcc/watch.h"
#include "server/node/read_barrier.h"
#include "server/node/replica.h"

namespace fairlead::node {

constexpr size_t kHistoryRecordsPerIteration = 4000;
constexpr io::Nanos kCompactionDelayMax = 30 * io::kSecond;  // for watchers that have fallen behind

// Receives a watch stream's batches, once per loop iteration. Only the client or a shutdown closes a stream.
class WatchSink {
 public:
  virtual ~WatchSink() = default;
  virtual void on_batch(const mvcc::WatchBatch& batch) = 0;
  virtual void on_role_changed() {}  // of the cluster; it must not close a stream synchronously
};

class Watches {
 public:
  Watches(Replica& replica, ReadBarrier& barrier) : replica_(replica), barrier_(barrier) { hub_.enable_retention(); }

  mvcc::StreamId open(WatchSink* sink);
  void close(mvcc::StreamId stream);
  // Creates a watcher if the caller may read its range. `done` receives the result of that check, possibly
  // synchronously, unless the stream is closed first. Nothing is sent to the client if the check fails.
  void create(const state::Caller& caller, mvcc::StreamId stream, const mvcc::WatchCreateRequest& request, Done done);
  // These forward to WatchHub.
  void refuse(mvcc::StreamId stream, std::string_view reason) { hub_.refuse(stream, reason); }
  void cancel(mvcc::StreamId stream, int64_t watch_id) { hub_.cancel(stream, watch_id); }
  void request_progress(mvcc::StreamId stream) { hub_.request_progress(stream); }
  void set_ready(mvcc::StreamId stream, bool ready) { hub_.set_ready(stream, ready); }
  const mvcc::WatchHub& hub() const { return hub_; }

  void schedule_progress();  // starts the timer for periodic progress notifications
  void on_applied(const mvcc::ApplyResult& result) {
    hub_.applied(result);
    update_pin();
  }
  void on_role_changed();
  void read_history();  // called once per loop iteration
  void deliver();       // called once per loop iteration
  void set_memory_limits(size_t watchers, size_t events) { hub_.set_memory_limits(watchers, events); }  // in bytes
  // Called when a snapshot replaces the keyspace. Watchers then read missed events from `next`, the new state.
  void end_history_reads();
  void before_state_replaced(const state::State& next);

 private:
  Status check(const state::Caller& caller, const mvcc::WatchCreateRequest& request) const;
  void update_pin();
  void count_sends(double seconds, const std::array<uint64_t, WatchSendStats::kKinds>& sent, uint64_t events);
  void read_records(const mvcc::HistoryRead& read);  // reads individual revisions from disk
  void scan_records(const mvcc::HistoryRead& read);  // reads a range of revisions from disk
  void history_failed(uint64_t read, const Status& reason);

  Replica& replica_;      // this member's state machine, storage and Raft
  ReadBarrier& barrier_;  // waits for a ReadIndex
  mvcc::WatchHub hub_{&replica_.keyspace(), replica_.config.watch_limits};
  std::map<mvcc::StreamId, WatchSink*> sinks_;
  std::optional<int64_t> pinned_revision_;
  mvcc::Keyspace::Pin pin_ = 0;
  io::TimerId pin_timer_ = 0;
  Lifetime history_reads_;  // canceled when the keyspace is replaced
};

}  // namespace fairlead::node
