#include "server/node/reads.h"

#include <utility>

#include "server/node/range_job.h"

namespace fairlead::node {
namespace {
constexpr uint32_t kReadsPerTiming = 16;
}

struct Reads::TxnJob {
  uint64_t id = 0;
  state::Caller caller;
  Bytes owner;
  mvcc::TxnRequest request;
  TxnReadDone done;
  mvcc::ColdRecords cold;
  bool over = false;
  io::Nanos since = 0;  // the call
};

// Cursors hold pins of the keyspace, and closures that outlive it hold their jobs.
Reads::~Reads() {
  for (auto& [id, job] : range_jobs_) {
    job->over = true;
    job->cursor.reset();
  }
}

void Reads::fail_all(const Status& why) {
  barrier_.fail_all(why);
  while (!range_jobs_.empty()) finish_range_job(range_jobs_.begin()->second, why);
  while (!txn_jobs_.empty()) finish_txn(txn_jobs_.begin()->second, why, nullptr);
}

void Reads::before_state_replaced() {
  fetcher_.cancel_all();
  fail_all(err_leader_changed());
}

std::optional<Status> Reads::range_now(const state::Caller& caller, const mvcc::RangeRequest& request,
                                       mvcc::RangeResult& result) {
  point_missing_.clear();
  if (!request.serializable || !request.range_end.empty() || replica_.stopping) return std::nullopt;
  std::optional<Status> status = read_point(caller, request, result);
  if (status) replica_.observe_request(state::kOpRange, status->is_ok(), replica_.now());
  return status;
}

// One key, from memory. Nothing when its value is elsewhere: point_missing_ says where; or while a snapshot is switched
// in. The clock is looked at for the first read of an iteration and then for each kReadsPerTiming-th: two looks would
// cost more than some of them. The others count as long as the one before.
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
  if (std::optional<Status> status = range_now(caller, request, result))
    return done(*status, status->is_ok() ? &result : nullptr);
  range_later(caller, std::move(owner), request, std::move(done), std::move(wanted));
}

void Reads::range_later(const state::Caller& caller, Bytes owner, const mvcc::RangeRequest& request, RangeDone done,
                        std::function<bool()> wanted) {
  bool local = request.serializable && !replica_.install.switching;
  RangeCall* call = take_range_call();
  *call = {caller, std::move(owner), request, std::move(done), std::move(wanted), replica_.now()};
  if (!local) return barrier_.wait([this, call](const Status& status) { serve_range(call, status); });
  replica_.stopping ? finish_range_job(job_of(call), err_stopped()) : start_range(job_of(call));
}

Reads::RangeCall* Reads::take_range_call() {
  if (range_calls_free_.empty()) return &range_calls_.emplace_back();
  RangeCall* call = range_calls_free_.back();
  range_calls_free_.pop_back();
  return call;
}

Reads::RangeCall Reads::give_range_call(RangeCall* call) {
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
  static_cast<RangeCall&>(*job) = give_range_call(call);
  job->answering = replica_.answering;
  return job;
}

// Behind its barrier. A single key that is in memory needs no job.
void Reads::serve_range(RangeCall* call, const Status& status) {
  if (status.is_ok() && !call->request.range_end.empty()) return run_range(job_of(call));
  std::optional<Status> answer = status;
  mvcc::RangeResult result = std::move(point_result_);  // with its room
  if (status.is_ok()) answer = read_point(call->caller, call->request, result);
  if (!answer) return start_range(job_of(call));
  RangeCall over = give_range_call(call);
  replica_.observe_request(state::kOpRange, answer->is_ok(), over.since);
  over.done(*answer, answer->is_ok() ? &result : nullptr);
  result.clear();
  point_result_ = std::move(result);
}

// What read_point() has found out just now is not looked for again.
void Reads::start_range(std::shared_ptr<RangeJob> job) {
  if (point_missing_.empty()) return run_range(std::move(job));
  fetch_range(std::move(job), std::exchange(point_missing_, {}));
}

void Reads::run_range(std::shared_ptr<RangeJob> job) {
  if (job->over) return;
  if (replica_.install.switching) return finish_range_job(std::move(job), err_leader_changed());
  const mvcc::RangeRequest& r = job->request;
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
  if (missing.empty() || !status.is_ok()) return finish_range_job(std::move(job), status);
  fetch_range(std::move(job), std::move(missing));
}

// Asked again for the state as it is then: still one instant after the request came.
void Reads::fetch_range(std::shared_ptr<RangeJob> job, std::vector<mvcc::Position> missing) {
  if (job->id == 0) range_jobs_.emplace(job->id = next_job_++, job);
  fetcher_.fetch(replica_.store->pin(), std::move(missing), std::shared_ptr<mvcc::ColdRecords>(job, &job->cold),
                 [this, job](const Status& s) {
                   if (job->over) return;
                   if (!s.is_ok()) return finish_range_job(job, s);
                   run_range(job);
                 });
}

void Reads::page_range(std::shared_ptr<RangeJob> job) {
  if (job->over) return;
  if (replica_.install.switching) return finish_range_job(std::move(job), err_leader_changed());
  if (job->wanted && !job->wanted())
    return finish_range_job(std::move(job), Status(Code::kCancelled, "etcdserver: request canceled"));
  if (!job->cursor) {
    if (paged_ranges_ >= kPagedRangesMax) return finish_range_job(std::move(job), err_too_many_requests());
    Result<mvcc::RangeCursor> cursor = mvcc::RangeCursor::open(replica_.keyspace(), job->request);
    if (!cursor.is_ok()) return finish_range_job(std::move(job), cursor.status());
    job->cursor.emplace(std::move(*cursor));
    ++paged_ranges_;
    job->pin = replica_.store->pin();
    if (job->id == 0) range_jobs_.emplace(job->id = next_job_++, job);
  }
  io::Nanos began = replica_.now_precise();
  mvcc::RangePage page = job->cursor->step(job->budget(), job->cold);
  job->looked_up = job->looked_up.value_or(0) + replica_.now_precise() - began;
  if (!page.missing.empty()) {
    // What is not flushed yet is in memory, so what is missing lies in the segments of now.
    job->pin = replica_.store->pin();
    return fetcher_.fetch(job->pin, std::move(page.missing), std::shared_ptr<mvcc::ColdRecords>(job, &job->cold),
                          [this, job](const Status& s) {
                            if (job->over) return;
                            if (!s.is_ok()) return finish_range_job(job, s);
                            page_range(job);
                          });
  }
  job->cold.clear();
  if (job->sink) return stream_page(std::move(job), std::move(page));
  mvcc::KeyValues& all = job->result.kvs;
  std::move(page.kvs.items.begin(), page.kvs.items.end(), std::back_inserter(all.items));
  std::move(page.kvs.holds.begin(), page.kvs.holds.end(), std::back_inserter(all.holds));
  if (!job->cursor->done()) {
    replica_.post([this, job] { page_range(job); });
    return;
  }
  // Rights may have changed since the first page.
  Status still = replica_.state().check_read(job->caller, job->request.key, job->request.range_end);
  if (!still.is_ok()) return finish_range_job(std::move(job), still);
  job->result.revision = job->cursor->revision();
  job->result.count = job->cursor->count();
  job->result.more = job->cursor->more();
  if (!mvcc::needs_whole(job->request)) return finish_range_job(std::move(job), Status());
  // Sorting very many keys takes long: not here.
  replica_.run_on_worker([job] { mvcc::finish_range(job->request, job->result); },
                         [this, job] { finish_range_job(job, Status()); });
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
  Answering outer = std::exchange(replica_.answering, job->answering);
  job->done(status, status.is_ok() ? &job->result : nullptr);
  replica_.answering = outer;
}

void Reads::read_txn(const state::Caller& caller, Bytes owner, mvcc::TxnRequest request, TxnReadDone done) {
  auto job = std::make_shared<TxnJob>();
  job->caller = caller;
  job->since = replica_.now();
  job->owner = std::move(owner);
  job->request = std::move(request);
  job->done = std::move(done);
  // etcd answers an empty transaction without asking the others, too.
  bool local = mvcc::is_serializable(job->request) && !replica_.install.switching;
  if (local) {
    return replica_.stopping ? finish_txn(std::move(job), err_stopped(), nullptr) : run_txn(std::move(job));
  }
  barrier_.wait([this, job = std::move(job)](const Status& status) {
    status.is_ok() ? run_txn(job) : finish_txn(job, status, nullptr);
  });
}

void Reads::run_txn(std::shared_ptr<TxnJob> job) {
  if (job->over) return;
  if (replica_.install.switching) return finish_txn(std::move(job), err_leader_changed(), nullptr);
  mvcc::TxnResult result;
  std::vector<mvcc::Position> missing;
  Status status = replica_.state().check_txn(job->caller, job->request);
  if (status.is_ok()) status = replica_.keyspace().read_txn(job->request, job->cold, result, missing);
  if (missing.empty() || !status.is_ok()) return finish_txn(std::move(job), status, status.is_ok() ? &result : nullptr);
  if (job->id == 0) txn_jobs_.emplace(job->id = next_job_++, job);
  fetcher_.fetch(replica_.store->pin(), std::move(missing), std::shared_ptr<mvcc::ColdRecords>(job, &job->cold),
                 [this, job](const Status& s) {
                   if (job->over) return;
                   s.is_ok() ? run_txn(job) : finish_txn(job, s, nullptr);
                 });
}

void Reads::finish_txn(std::shared_ptr<TxnJob> job, const Status& status, const mvcc::TxnResult* result) {
  if (std::exchange(job->over, true)) return;
  txn_jobs_.erase(job->id);
  replica_.observe_request(state::kOpReadonlyTxn, status.is_ok(), job->since);
  job->done(status, result);
}

}  // namespace fairlead::node
