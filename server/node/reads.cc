#include "server/node/reads.h"

#include <algorithm>
#include <utility>

#include "base/planted.h"
#include "server/node/range_job.h"

namespace fairlead::node {
namespace {
constexpr uint32_t kReadsPerTiming = 16;
constexpr size_t kNeverFits = SIZE_MAX;  // a special value of Job::refused_bytes
constexpr size_t kSampleRecords = 8;
constexpr size_t kFetchBatchBytes = 4 << 20;
constexpr size_t kWorkPerIteration = 1 << 20;
constexpr size_t kPageWork = 1 << 20;
constexpr size_t kKeyWork = 512;  // A key takes about as much time as this many bytes of values.

size_t memory_of(const mvcc::KeyValues& kvs) {
  size_t bytes = 0;
  for (const mvcc::KeyValue& kv : kvs.items) bytes += sizeof(kv) + kv.key.size() + kv.value.size();
  return bytes;
}

// Returns the budget that a result needs. A single key is free, regardless of its size.
size_t cost_of(const mvcc::RangeResult& result) { return result.kvs.items.size() > 1 ? memory_of(result.kvs) : 0; }

size_t cost_of(const mvcc::TxnResult& result) {
  size_t keys = 0, bytes = 0;
  for (const mvcc::OpResult& op : result.results) {
    const mvcc::KeyValues& kvs = std::get<mvcc::RangeResult>(op.result).kvs;
    keys += kvs.items.size();
    bytes += memory_of(kvs);
  }
  return keys > 1 ? bytes : 0;
}

// Moves kSampleRecords evenly spaced positions to the end.
void move_sample_last(std::vector<mvcc::Position>& positions) {
  size_t n = positions.size();
  if (n <= kSampleRecords) return;
  for (size_t i = 1; i < kSampleRecords; ++i)
    std::swap(positions[n - 1 - i], positions[n - 1 - i * n / kSampleRecords]);
}

}  // namespace

struct Reads::TxnJob : Job {
  state::Caller caller;
  Bytes owner;
  mvcc::TxnRequest request;
  TxnReadDone done;
  std::function<bool()> wanted;
  io::Nanos since = 0;  // start of the call
};

// Cursors hold pins of the keyspace, and closures that outlive it hold their jobs.
Reads::~Reads() {
  for (auto& [id, job] : range_jobs_) {
    job->over = true;
    job->cursor.reset();
  }
}

void Reads::fail_all(const Status& reason) {
  barrier_.fail_all(reason);
  while (!range_jobs_.empty()) finish_range_job(range_jobs_.begin()->second, reason);
  while (!txn_jobs_.empty()) finish_txn(txn_jobs_.begin()->second, reason, nullptr);
}

void Reads::before_state_replaced() {
  fetcher_.cancel_all();
  fail_all(err_leader_changed());
}

std::optional<Status> Reads::range_now(const state::Caller& caller, const mvcc::RangeRequest& request,
                                       mvcc::RangeResult& result) {
  point_missing_.clear();
  if (!request.range_end.empty() || replica_.stopping) return std::nullopt;
  if (!request.serializable && !barrier_.is_needless()) return std::nullopt;
  std::optional<Status> status = read_point(caller, request, result);
  if (status) replica_.observe_request(state::kOpRange, status->is_ok(), replica_.now());
  return status;
}

// Reads one key from memory. Returns nullopt during a snapshot install, or if the value is on disk (see
// point_missing_). Reading the clock can cost more than the lookup, so only the first and every kReadsPerTiming-th read
// of an iteration is timed. The others reuse the last measurement.
std::optional<Status> Reads::read_point(const state::Caller& caller, const mvcc::RangeRequest& request,
                                        mvcc::RangeResult& result) {
  point_missing_.clear();
  if (replica_.install.switching) return std::nullopt;
  if (Status s = replica_.state().check_read(caller, request.key, request.range_end); !s.is_ok()) return s;
  io::Nanos began = reads_of_iteration_++ % kReadsPerTiming == 0 ? replica_.now_precise() : 0;
  Status status = replica_.keyspace().range(request, {}, result, point_missing_);
  if (!point_missing_.empty()) return std::nullopt;
  if (began != 0) range_seconds_ = static_cast<double>(replica_.now_precise() - began) / 1e9;
  (status.is_ok() ? replica_.stats.range : replica_.stats.range_failed).observe(range_seconds_);
  return status;
}

void Reads::range(const state::Caller& caller, Bytes owner, const mvcc::RangeRequest& request, RangeDone done,
                  std::function<bool()> wanted) {
  mvcc::RangeResult result;
  // Callers expect a linearizable read to complete later.
  if (std::optional<Status> status = request.serializable ? range_now(caller, request, result) : std::nullopt)
    return done(*status, status->is_ok() ? &result : nullptr);
  range_later(caller, std::move(owner), request, std::move(done), std::move(wanted));
}

void Reads::range_later(const state::Caller& caller, Bytes owner, const mvcc::RangeRequest& request, RangeDone done,
                        std::function<bool()> wanted, const ClientId& client, EncodedPages* pages) {
  bool local = request.serializable && !replica_.install.switching;
  RangeCall* call = acquire_range_call();
  *call = {caller, std::move(owner), request, std::move(done), std::move(wanted), replica_.now(), client, pages};
  if (!local)
    return barrier_.wait([this, call](const Status& status) {
      serve_range(call, barrier_.check_role(status, call->request.serializable));
    });
  replica_.stopping ? finish_range_job(job_of(call), err_stopped()) : start_range(job_of(call));
}

Reads::RangeCall* Reads::acquire_range_call() {
  if (range_calls_free_.empty()) return &range_calls_.emplace_back();
  RangeCall* call = range_calls_free_.back();
  range_calls_free_.pop_back();
  return call;
}

Reads::RangeCall Reads::release_range_call(RangeCall* call) {
  RangeCall out = std::exchange(*call, {});
  range_calls_free_.push_back(call);
  if (range_calls_free_.size() == range_calls_.size() && range_calls_.size() > kRangeCallsKept) {
    range_calls_free_.clear();
    range_calls_.clear();
  }
  return out;
}

std::shared_ptr<Reads::RangeJob> Reads::job_of(RangeCall* call) {
  auto job = std::make_shared<RangeJob>();
  static_cast<RangeCall&>(*job) = release_range_call(call);
  job->client = job->sender;
  job->answering = replica_.answering;
  job->budgeted = job->wanted != nullptr;
  return job;
}

// Runs after the read barrier. A single key that is in memory needs no job.
void Reads::serve_range(RangeCall* call, const Status& status) {
  if (status.is_ok() && !call->request.range_end.empty()) return run_range(job_of(call));
  std::optional<Status> answer = status;
  mvcc::RangeResult result = std::move(point_result_);  // reuses its capacity
  if (status.is_ok()) answer = read_point(call->caller, call->request, result);
  if (!answer) return start_range(job_of(call));
  RangeCall over = release_range_call(call);
  replica_.observe_request(state::kOpRange, answer->is_ok(), over.since);
  over.done(*answer, answer->is_ok() ? &result : nullptr);
  result.clear();
  point_result_ = std::move(result);
}

// Reuses the result of a preceding read_point().
void Reads::start_range(std::shared_ptr<RangeJob> job) {
  if (point_missing_.empty()) return run_range(std::move(job));
  fetch_range(std::move(job), std::exchange(point_missing_, {}));
}

void Reads::run_range(std::shared_ptr<RangeJob> job) {
  if (job->over) return;
  if (replica_.install.switching) return finish_range_job(std::move(job), err_leader_changed());
  const mvcc::RangeRequest& r = job->request;
  if (!r.range_end.empty() && !has_turn(*job)) {
    if (turns_.size() >= kReadsMax) return finish_range_job(std::move(job), err_too_many_requests());
    if (job->id == 0) range_jobs_.emplace(job->id = next_job_++, job);
    const size_t limit = r.limit > 0 ? std::min<size_t>(r.limit, kRangeDirectKeys) : kRangeDirectKeys;
    const size_t keys = r.count_only ? 0 : std::min<size_t>(replica_.keyspace().count(r.key, r.range_end), limit);
    return wait_for_turn(*job, (keys + 1) * kKeyWork, [this, job] {
      job->turn_has_come = true;
      job->wanted() ? run_range(job) : finish_range_job(job, err_canceled());
    });
  }
  if (Status s = replica_.state().check_read(job->caller, r.key, r.range_end); !s.is_ok())
    return finish_range_job(std::move(job), s);
  bool newest = r.revision <= 0 && !mvcc::needs_whole(r);
  bool few = newest && (r.count_only || (r.limit > 0 && static_cast<uint64_t>(r.limit) <= kRangeDirectKeys));
  if (!few && !r.range_end.empty() && replica_.keyspace().count(r.key, r.range_end) > kRangeDirectKeys)
    return page_range(std::move(job));
  std::vector<mvcc::Position> missing;
  job->result = {};
  io::Nanos began = replica_.now_precise();
  Status status = replica_.keyspace().range(r, job->cold, job->result, missing);
  job->looked_up = job->looked_up.value_or(0) + replica_.now_precise() - began;
  if (!status.is_ok()) return finish_range_job(std::move(job), status);
  work_of_iteration_ += cost_of(job->result) + (job->result.kvs.items.size() + missing.size()) * kKeyWork;
  if (job->budgeted && missing.size() >= kScanRecords && job->record_bytes == 0) {
    // If the index has the exact sizes, no sample is needed and the budget is checked immediately.
    job->record_bytes = mvcc::RangeCursor::missing_record_bytes(replica_.keyspace(), r, job->cold);
    const size_t bytes = job->record_bytes * missing.size();
    if (!admit(*job, bytes, bytes)) return defer_range(std::move(job));
  }
  if (!missing.empty()) return fetch_range(std::move(job), std::move(missing));
  if (size_t bytes = cost_of(job->result); !admit(*job, bytes, bytes)) return defer_range(std::move(job));
  finish_range_job(std::move(job), status);
}

// Without a cursor, the range is then repeated on the newer state, which is still linearizable.
void Reads::fetch_range(std::shared_ptr<RangeJob> job, std::vector<mvcc::Position> missing) {
  if (job->id == 0) range_jobs_.emplace(job->id = next_job_++, job);
  fetch(job, std::move(missing), [this, job](const Status& s) {
    if (!s.is_ok()) return finish_range_job(job, s);
    if (job->refused_bytes > 0) return defer_range(job);
    job->cursor ? page_range(job) : run_range(job);
  });
}

void Reads::page_range(std::shared_ptr<RangeJob> job) {
  if (job->over) return;
  if (replica_.install.switching) return finish_range_job(std::move(job), err_leader_changed());
  if (job->wanted && !job->wanted()) return finish_range_job(std::move(job), err_canceled());
  if (!job->cursor) {
    job->paged = true;
    if (!has_free_cursor()) return wait_for_cursor(std::move(job));
    Result<mvcc::RangeCursor> cursor = mvcc::RangeCursor::open(replica_.keyspace(), job->request);
    if (!cursor.is_ok()) return finish_range_job(std::move(job), cursor.status());
    job->cursor.emplace(std::move(*cursor));
    job->result = {};  // discards a direct lookup if the range has grown since
    ++paged_ranges_;
    const mvcc::RangeRequest& r = job->request;
    job->keys_expected = replica_.keyspace().count(r.key, r.range_end);
    if (r.limit > 0 && !mvcc::needs_whole(r))
      job->keys_expected = std::min(job->keys_expected, static_cast<size_t>(r.limit));
    job->pin = replica_.store->pin();
    if (job->id == 0) range_jobs_.emplace(job->id = next_job_++, job);
  }
  io::Nanos began = replica_.now_precise();
  work_of_iteration_ += kPageWork;
  mvcc::RangePage page = job->cursor->step(job->budget(), job->cold);
  job->looked_up = job->looked_up.value_or(0) + replica_.now_precise() - began;
  if (!page.missing.empty()) {
    // Unflushed records are in memory, so the missing ones are in the current segments.
    job->pin = replica_.store->pin();
    return fetch_range(std::move(job), std::move(page.missing));
  }
  job->drop_cold();
  if (job->sink) return stream_page(std::move(job), std::move(page));
  job->paged_bytes += memory_of(page.kvs);
  job->paged_keys += page.kvs.items.size();
  if (size_t keys = job->paged_keys; keys > 1) {
    size_t keys_left = job->keys_expected - std::min(keys, job->keys_expected);
    if (!admit(*job, job->paged_bytes, job->paged_bytes + job->paged_bytes / keys * keys_left))
      return defer_range(std::move(job));
  }
  mvcc::KeyValues& all = job->result.kvs;
  std::move(page.kvs.items.begin(), page.kvs.items.end(), std::back_inserter(all.items));
  std::move(page.kvs.holds.begin(), page.kvs.holds.end(), std::back_inserter(all.holds));
  if (job->pages && !mvcc::needs_whole(job->request)) {
    std::ranges::move(job->pages->encode(job->result), std::back_inserter(job->pages->pieces));
    job->result = {};
  }
  if (!job->cursor->done()) return continue_with_next_page(std::move(job));
  // Permissions may have changed since the first page.
  Status still = replica_.state().check_read(job->caller, job->request.key, job->request.range_end);
  if (!still.is_ok()) return finish_range_job(std::move(job), still);
  job->result.revision = job->cursor->revision();
  job->result.count = job->cursor->count();
  job->result.more = job->cursor->more();
  if (!mvcc::needs_whole(job->request)) return finish_range_job(std::move(job), Status());
  // Sorting very many keys is too slow for the event loop.
  replica_.run_on_worker([job] { mvcc::finish_range(job->request, job->result); },
                         [this, job] { finish_range_job(job, Status()); });
}

// A job that has fetched values continues at once, because the budget does not count small amounts of them.
bool Reads::has_turn(Job& job) const {
  return std::exchange(job.turn_has_come, false) || !job.budgeted || !job.cold.empty() ||
         (turns_.empty() && work_of_iteration_ < kWorkPerIteration);
}

void Reads::wait_for_turn(const Job& job, size_t cost, std::function<void()> resume) {
  turns_.push(job.client, cost, std::move(resume));
  replica_.schedule_iteration();
}

void Reads::continue_with_next_page(std::shared_ptr<RangeJob> job) {
  wait_for_turn(*job, kPageWork, [this, job] { page_range(job); });
}

void Reads::take_turns() {
  for (size_t left = turns_.size(); left > 0; --left) {
    turns_.pop()();
    work_of_iteration_ += kKeyWork;
    if (work_of_iteration_ >= kWorkPerIteration) break;
  }
  if (!turns_.empty()) replica_.schedule_iteration();
}

void Reads::finish_range_job(std::shared_ptr<RangeJob> job, const Status& status) {
  if (job->over) return;
  job->over = true;
  if (!job->sink) replica_.observe_request(state::kOpRange, status.is_ok(), job->since);
  if (job->looked_up && status.code() != Code::kCancelled)
    (status.is_ok() ? replica_.stats.range : replica_.stats.range_failed)
        .observe(static_cast<double>(*job->looked_up) / 1e9);
  if (job->id != 0) range_jobs_.erase(job->id);
  if (job->cursor) --paged_ranges_;
  job->cursor.reset();
  release(*job);
  Answering outer = std::exchange(replica_.answering, job->answering);
  job->done(status, status.is_ok() ? &job->result : nullptr);
  replica_.answering = outer;
}

void Reads::read_txn(const state::Caller& caller, Bytes owner, mvcc::TxnRequest request, TxnReadDone done,
                     std::function<bool()> wanted, const ClientId& client) {
  auto job = std::make_shared<TxnJob>();
  job->client = client;
  job->caller = caller;
  job->since = replica_.now();
  job->owner = std::move(owner);
  job->request = std::move(request);
  job->done = std::move(done);
  job->wanted = std::move(wanted);
  job->budgeted = job->wanted != nullptr;
  // Like etcd, serve an empty transaction locally.
  bool local = (mvcc::is_serializable(job->request) || PLANTED(kTxnWithoutBarrier)) && !replica_.install.switching;
  if (local) {
    return replica_.stopping ? finish_txn(std::move(job), err_stopped(), nullptr) : run_txn(std::move(job));
  }
  barrier_.wait([this, job = std::move(job)](const Status& waited) {
    const Status status = barrier_.check_role(waited, mvcc::is_serializable(job->request));
    status.is_ok() ? run_txn(job) : finish_txn(job, status, nullptr);
  });
}

void Reads::run_txn(std::shared_ptr<TxnJob> job) {
  if (job->over) return;
  if (replica_.install.switching) return finish_txn(std::move(job), err_leader_changed(), nullptr);
  const bool many_keys = mvcc::read_scope(job->request) == mvcc::ReadScope::kManyKeys;
  if (many_keys && !has_turn(*job)) {
    if (turns_.size() >= kReadsMax) return finish_txn(std::move(job), err_too_many_requests(), nullptr);
    if (job->id == 0) txn_jobs_.emplace(job->id = next_job_++, job);
    return wait_for_turn(*job, kRangeDirectKeys * kKeyWork, [this, job] {
      job->turn_has_come = true;
      job->wanted() ? run_txn(job) : finish_txn(job, err_canceled(), nullptr);
    });
  }
  mvcc::TxnResult result;
  std::vector<mvcc::Position> missing;
  Status status = replica_.state().check_txn(job->caller, job->request);
  if (status.is_ok() && job->budgeted && budget_ && many_keys) {
    const uint64_t bytes =
        mvcc::response_bytes(replica_.keyspace(), job->request, job->cold, budget_->largest()).value_or(UINT64_MAX);
    if (bytes > budget_->available().bytes_max && !admit(*job, bytes, bytes)) return defer_txn(std::move(job));
  }
  if (status.is_ok()) status = replica_.keyspace().read_txn(job->request, job->cold, result, missing);
  if (!status.is_ok()) return finish_txn(std::move(job), status, nullptr);
  if (missing.empty()) {
    work_of_iteration_ += cost_of(result);
    if (size_t bytes = cost_of(result); !admit(*job, bytes, bytes)) return defer_txn(std::move(job));
    return finish_txn(std::move(job), status, &result);
  }
  if (job->id == 0) txn_jobs_.emplace(job->id = next_job_++, job);
  fetch(job, std::move(missing), [this, job](const Status& s) {
    if (!s.is_ok()) return finish_txn(job, s, nullptr);
    job->refused_bytes > 0 ? defer_txn(job) : run_txn(job);
  });
}

void Reads::finish_txn(std::shared_ptr<TxnJob> job, const Status& status, const mvcc::TxnResult* result) {
  if (std::exchange(job->over, true)) return;
  txn_jobs_.erase(job->id);
  release(*job);
  replica_.observe_request(state::kOpReadonlyTxn, status.is_ok(), job->since);
  job->done(status, result);
}

// ---- the budget

// `done` does not run for a finished job. It runs early if the budget rejects the job (refused_bytes).
void Reads::fetch(std::shared_ptr<Job> job, std::vector<mvcc::Position> missing, Done done) {
  // A page of large values has few records, but the whole list would still replace the cache's contents.
  const bool scan = job->paged || missing.size() >= kScanRecords;
  job->unfetched = std::move(missing);
  fetch_batch(std::move(job), replica_.store->pin(), scan, std::move(done));
}

// Record sizes are unknown in advance. Unless the job has their mean, it fetches a sample first, and reserves memory
// for each later batch based on the mean so far.
void Reads::fetch_batch(std::shared_ptr<Job> job, storage::Pin pin, bool scan, Done done) {
  std::vector<mvcc::Position>& rest = job->unfetched;
  size_t count = rest.size();
  if (job->budgeted && budget_) {
    count = kSampleRecords;
    if (job->record_bytes == 0) {
      move_sample_last(rest);
    } else {
      size_t held = job->paged_bytes + job->cold_bytes, expected = held + rest.size() * job->record_bytes;
      if (!admit(*job, held, expected)) return done(Status());
      size_t bytes = job->reservation.bytes >= expected ? kFetchBatchBytes : budget_->small_bytes();
      // Each batch costs a pass over `cold`, so batches grow with it.
      count = std::max({count, bytes / job->record_bytes, job->cold.size()});
      // Fetch adjacent records together, so that their block is read once.
      if (count < rest.size()) std::nth_element(rest.begin(), rest.end() - static_cast<ptrdiff_t>(count), rest.end());
    }
  }
  std::vector<mvcc::Position> batch;
  if (count >= rest.size()) {
    batch.swap(rest);
  } else {
    batch.assign(rest.end() - static_cast<ptrdiff_t>(count), rest.end());
    rest.resize(rest.size() - count);
  }
  auto fetched = [this, job, pin, scan, done = std::move(done)](const Status& status) {
    if (job->over) return;
    if (!status.is_ok()) return done(status);
    job->cold_bytes = 0;
    for (const auto& [position, entry] : job->cold) job->cold_bytes += entry.bytes.size();
    job->record_bytes = job->cold_bytes / job->cold.size();
    job->unfetched.empty() ? done(status) : fetch_batch(job, pin, scan, done);
  };
  fetcher_.fetch(pin, std::move(batch), std::shared_ptr<mvcc::ColdRecords>(job, &job->cold), scan, std::move(fetched),
                 job->client);
}

// Returns whether the job may continue. An estimate alone never stops a job, so a small read never waits.
bool Reads::admit(Job& job, size_t held_bytes, size_t expected_bytes) {
  if (!job.budgeted || !budget_) return true;
  const size_t small = budget_->small_bytes(), largest = budget_->largest().bytes_max;
  // The pages that a job has encoded lower the limit, so it may always use what it has reserved.
  if (held_bytes > std::max(largest, job.reservation.bytes)) {
    job.refused_bytes = kNeverFits;
    return false;
  }
  expected_bytes = std::min(expected_bytes, largest);
  if (expected_bytes <= small || budget_->reserve(job.reservation, expected_bytes) || held_bytes <= small) return true;
  job.refused_bytes = expected_bytes;
  return false;
}

void Reads::release(Job& job) {
  if (job.reservation.bytes > 0 && budget_) budget_->release(job.reservation);
}

// `resume` keeps the job alive, and with it `wanted`.
void Reads::wait_for_budget(Job& job, bool paged, const std::function<bool()>& wanted, Done resume) {
  release(job);
  job.cold = {};
  job.unfetched = std::vector<mvcc::Position>();
  job.cold_bytes = job.paged_bytes = job.paged_keys = 0;
  if (job.refused_bytes == kNeverFits) {
    count_too_large();
    return resume(err_response_too_large());
  }
  budget_->wait({&job.reservation, std::exchange(job.refused_bytes, 0), paged,
                 [&job, &wanted] { return !job.over && wanted(); }, std::move(resume), job.client});
}

void Reads::defer_range(std::shared_ptr<RangeJob> job) {
  if (job->id == 0) range_jobs_.emplace(job->id = next_job_++, job);
  if (job->cursor) --paged_ranges_;
  job->cursor.reset();
  job->pin = {};
  job->result = {};
  if (job->pages) job->pages->pieces.clear();
  wait_for_budget(*job, job->paged, job->wanted,
                  [this, job](const Status& s) { s.is_ok() ? run_range(job) : finish_range_job(job, s); });
}

// A client's range waits in the budget's queue. Its size is not known yet.
void Reads::wait_for_cursor(std::shared_ptr<RangeJob> job) {
  if ((!job->budgeted && !job->sink) || !budget_) return finish_range_job(std::move(job), err_too_many_requests());
  job->refused_bytes = budget_->small_bytes();
  if (!job->sink) return defer_range(std::move(job));
  job->wanted = [] { return true; };  // until close_range()
  wait_for_budget(*job, true, job->wanted, [this, job](const Status& s) {
    release(*job);  // flow control limits the memory of a stream
    s.is_ok() ? page_range(job) : finish_range_job(job, s);
  });
}

void Reads::defer_txn(std::shared_ptr<TxnJob> job) {
  if (job->id == 0) txn_jobs_.emplace(job->id = next_job_++, job);
  wait_for_budget(*job, false, job->wanted,
                  [this, job](const Status& s) { s.is_ok() ? run_txn(job) : finish_txn(job, s, nullptr); });
}

}  // namespace fairlead::node
