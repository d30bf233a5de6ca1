// Serves ranges and read-only transactions, and checks their permissions. A large range is read in pages, at a revision
// that is pinned (protected from compaction). Each event loop iteration reads a limited amount, and clients take turns.
//
// The caller must validate the request (mvcc::check). `owner` keeps the request's string views alive. A serializable
// request may complete synchronously.
//
// A client's read passes `wanted`, which returns false once the client cancels. If such a read turns out to be large,
// it must reserve memory in the ReadBudget. If that fails, it discards its results, waits and restarts. A waiting read
// therefore holds no values and no pin, and cannot block other reads.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "server/mvcc/range.h"
#include "server/node/fetcher.h"
#include "server/node/read_barrier.h"
#include "server/node/replica.h"

namespace fairlead::node {

constexpr size_t kPagedRangesMax = 64;                   // paged reads in progress; each uses one cursor
constexpr io::Nanos kStreamPauseMax = 10 * io::kSecond;  // while another read needs a cursor
constexpr size_t kStreamChunkBytes = 512 << 10;          // approximate chunk size of a range stream
constexpr size_t kStreamChunkKeysMax = 2000;
constexpr size_t kRangeDirectKeys = 1000;  // larger ranges are read in pages
constexpr size_t kRangeCallsKept = 4096;   // finished RangeCall objects kept for reuse

using RangeDone = std::function<void(const Status& status, const mvcc::RangeResult* result)>;
using TxnReadDone = std::function<void(const Status& status, const mvcc::TxnResult* result)>;

// The keys of a large range, which are encoded page by page so that no loop iteration has to encode them all.
struct EncodedPages {
  std::vector<Bytes> (*encode)(const mvcc::RangeResult& page) = nullptr;
  std::vector<Bytes> pieces;
};

// Receives the results of open_range(). It is never called synchronously.
class RangeSink {
 public:
  virtual ~RangeSink() = default;
  // Receives keys in order, without `revision`, `count` and `more`. Return false to pause until resume_range().
  virtual bool on_chunk(const mvcc::RangeResult& chunk) = 0;
  // Receives the last chunk, which has those three fields set. On error `last` is null.
  virtual void on_end(const Status& status, const mvcc::RangeResult* last) = 0;
};

// Limits the memory that large reads may use.
class ReadBudget {
 public:
  struct Reservation {
    size_t bytes = 0;
    size_t admitted_bytes = 0;  // the size that the budget last approved
    std::optional<io::Nanos> waiting_since;
  };
  struct Waiter {
    Reservation* reservation = nullptr;  // holds no bytes yet; `resume` keeps it alive
    size_t bytes = 0;
    bool paged = false;            // it also needs one of the kPagedRangesMax cursors
    std::function<bool()> wanted;  // returns false once the client has canceled
    Done resume;  // Called with OK once the bytes are reserved. wait() may call it at once with an error.
    ClientId client = {};
  };
  struct Stats {
    uint64_t bytes_max = 0, bytes = 0;
    uint64_t waiting = 0, waits = 0, refused = 0, readers_dropped = 0;  // readers_dropped counts slow clients
  };

  virtual ~ReadBudget() = default;
  virtual size_t small_bytes() const = 0;             // a read up to this size needs no reservation
  virtual mvcc::ResponseLimit largest() const = 0;    // the largest response on an otherwise idle member
  virtual mvcc::ResponseLimit available() const = 0;  // the largest response that can be built right now
  // Increases the reservation to `bytes`. Returns false if not enough memory is free.
  virtual bool reserve(Reservation& reservation, size_t bytes) = 0;
  virtual void release(Reservation& reservation) = 0;
  virtual void wait(Waiter waiter) = 0;
  virtual Stats stats() const = 0;
};

class Reads {
 public:
  Reads(Replica& replica, ReadBarrier& barrier) : replica_(replica), barrier_(barrier) {}
  ~Reads();

  // The fast path for a single key that is in memory and needs no read barrier (the wait for Raft's ReadIndex). If it
  // returns nullopt, call range_later() in the same loop iteration.
  std::optional<Status> range_now(const state::Caller& caller, const mvcc::RangeRequest& request,
                                  mvcc::RangeResult& result);
  // With `pages`, which `done` must keep alive, the keys are either there or in the result.
  void range_later(const state::Caller& caller, Bytes owner, const mvcc::RangeRequest& request, RangeDone done,
                   std::function<bool()> wanted = {}, const ClientId& client = {}, EncodedPages* pages = nullptr);
  // Combines range_now() and range_later(). `wanted`, if set, is checked between pages to stop a canceled read.
  void range(const state::Caller& caller, Bytes owner, const mvcc::RangeRequest& request, RangeDone done,
             std::function<bool()> wanted = {});
  void range(Bytes owner, const mvcc::RangeRequest& request, RangeDone done, std::function<bool()> wanted = {}) {
    range(state::Caller(), std::move(owner), request, std::move(done), std::move(wanted));
  }
  void read_txn(const state::Caller& caller, Bytes owner, mvcc::TxnRequest request, TxnReadDone done,
                std::function<bool()> wanted = {}, const ClientId& client = {});
  // Streams a range in chunks at one revision. The sink must live until on_end() or close_range() is called.
  uint64_t open_range(const state::Caller& caller, Bytes owner, const mvcc::RangeRequest& request, RangeSink* sink,
                      const ClientId& client = {});
  void resume_range(uint64_t id);
  void close_range(uint64_t id);

  void set_budget(ReadBudget* budget) { budget_ = budget; }  // with null, reads never wait
  ReadBudget* budget() const { return budget_; }
  mvcc::ResponseLimit response_memory_available() const {
    return budget_ ? budget_->available() : mvcc::ResponseLimit();
  }
  void count_too_large() { ++replica_.stats.responses_too_large; }
  bool has_free_cursor() const { return paged_ranges_ < kPagedRangesMax; }
  // If no cursor is free, fails the streams that have been paused for kStreamPauseMax.
  void end_paused_streams();

  void begin_iteration() {
    reads_of_iteration_ = 0;
    work_of_iteration_ = 0;
  }
  void take_turns();  // called once per loop iteration
  size_t waiting_for_turn() const { return turns_.size(); }
  void fail_all(const Status& reason);
  void before_state_replaced();  // called before a received snapshot replaces the member's data
  size_t fetches_waiting() const { return fetcher_.waiting(); }  // queued reads of values from disk

 private:
  // A range that is waiting for its read barrier. It becomes a RangeJob if one lookup is not enough.
  struct RangeCall {
    state::Caller caller;
    Bytes owner;  // keeps the request's views alive
    mvcc::RangeRequest request;
    RangeDone done;
    std::function<bool()> wanted;
    io::Nanos since = 0;  // start of the call; unused for streams, whose duration depends on the client
    ClientId sender = {};
    EncodedPages* pages = nullptr;
  };
  struct Job;
  struct RangeJob;
  struct TxnJob;

  std::optional<Status> read_point(const state::Caller& caller, const mvcc::RangeRequest& request,
                                   mvcc::RangeResult& result);
  RangeCall* acquire_range_call();
  RangeCall release_range_call(RangeCall* call);
  std::shared_ptr<RangeJob> job_of(RangeCall* call);
  void serve_range(RangeCall* call, const Status& status);
  void start_range(std::shared_ptr<RangeJob> job);
  void run_range(std::shared_ptr<RangeJob> job);
  void fetch_range(std::shared_ptr<RangeJob> job, std::vector<mvcc::Position> missing);
  void page_range(std::shared_ptr<RangeJob> job);
  void stream_page(std::shared_ptr<RangeJob> job, mvcc::RangePage page);
  void finish_range_job(std::shared_ptr<RangeJob> job, const Status& status);
  bool has_turn(Job& job) const;
  void wait_for_turn(const Job& job, size_t cost, std::function<void()> resume);
  void continue_with_next_page(std::shared_ptr<RangeJob> job);
  void run_txn(std::shared_ptr<TxnJob> job);
  void finish_txn(std::shared_ptr<TxnJob> job, const Status& status, const mvcc::TxnResult* result);
  void fetch(std::shared_ptr<Job> job, std::vector<mvcc::Position> missing, Done done);
  void fetch_batch(std::shared_ptr<Job> job, storage::Pin pin, bool scan, Done done);
  bool admit(Job& job, size_t held_bytes, size_t expected_bytes);  // returns whether the budget lets the job continue
  void release(Job& job);
  void wait_for_budget(Job& job, bool paged, const std::function<bool()>& wanted, Done resume);
  void defer_range(std::shared_ptr<RangeJob> job);  // discards its results and waits for the budget
  void wait_for_cursor(std::shared_ptr<RangeJob> job);
  void defer_txn(std::shared_ptr<TxnJob> job);

  Replica& replica_;
  ReadBarrier& barrier_;
  ReadBudget* budget_ = nullptr;
  Fetcher fetcher_{replica_};
  size_t paged_ranges_ = 0;
  FairQueue<std::function<void()>> turns_;
  size_t work_of_iteration_ = 0;  // in bytes
  std::map<uint64_t, std::shared_ptr<RangeJob>> range_jobs_;
  // A pool of active and reusable calls. Thousands are allocated and freed at once, more than malloc caches.
  std::deque<RangeCall> range_calls_;
  std::vector<RangeCall*> range_calls_free_;
  mvcc::RangeResult point_result_;
  std::vector<mvcc::Position> point_missing_;  // records that the last single-key lookup did not find in memory
  uint32_t reads_of_iteration_ = 0;            // used to time only a sample of the reads
  double range_seconds_ = 0;                   // duration of the last timed read
  std::map<uint64_t, std::shared_ptr<TxnJob>> txn_jobs_;
  uint64_t next_job_ = 1;
};

}  // namespace fairlead::node
