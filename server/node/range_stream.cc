// Ranges as streams (RangeStream): a reader of any size costs two chunks of memory, whatever its range.

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "base/failpoint.h"
#include "server/node/range_job.h"
#include "server/node/reads.h"

namespace fairlead::node {
namespace {

constexpr size_t kFirstChunkKeys = 10;  // as etcd; then as many as come near kStreamChunkBytes

size_t bytes_of(const mvcc::KeyValues& kvs) {
  size_t bytes = 0;
  for (const mvcc::KeyValue& kv : kvs.items) bytes += kv.key.size() + kv.value.size();
  return bytes;
}

}  // namespace

uint64_t Reads::open_range(const state::Caller& caller, Bytes owner, const mvcc::RangeRequest& request, RangeSink* sink,
                           const ClientId& client) {
  auto job = std::make_shared<RangeJob>();
  job->id = next_job_++;
  job->caller = caller;
  job->client = client;
  job->owner = std::move(owner);
  job->request = request;
  job->sink = sink;
  job->chunk_keys = kFirstChunkKeys;
  job->done = [sink](const Status& status, const mvcc::RangeResult* result) { sink->on_end(status, result); };
  range_jobs_.emplace(job->id, job);
  auto start = [this, job](const Status& status) {
    if (job->over) return;
    if (Status s = barrier_.check_role(status, job->request.serializable); !s.is_ok()) return finish_range_job(job, s);
    if (Status s = replica_.state().check_read(job->caller, job->request.key, job->request.range_end); !s.is_ok())
      return finish_range_job(job, s);
    if (job->request.count_only || job->request.range_end.empty()) return run_range(job);
    page_range(job);
  };
  if (request.serializable && !replica_.install.switching && !replica_.stopping) {
    replica_.post([start] { start(Status()); });
  } else {
    barrier_.wait(start);
  }
  return job->id;
}

void Reads::resume_range(uint64_t id) {
  auto it = range_jobs_.find(id);
  if (it == range_jobs_.end() || !std::exchange(it->second->paused_since, std::nullopt)) return;
  page_range(it->second);
}

void Reads::close_range(uint64_t id) {
  auto it = range_jobs_.find(id);
  if (it == range_jobs_.end()) return;
  std::shared_ptr<RangeJob> job = it->second;
  job->done = [](const Status&, const mvcc::RangeResult*) {};
  job->sink = nullptr;
  finish_range_job(std::move(job), Status(Code::kCancelled, "etcdserver: request canceled"));
}

// A chunk goes out when the next one is there, so that the last one can carry header, count and more.
void Reads::stream_page(std::shared_ptr<RangeJob> job, mvcc::RangePage page) {
  // Rights may have changed since the last chunk.
  if (Status s = replica_.state().check_read(job->caller, job->request.key, job->request.range_end); !s.is_ok())
    return finish_range_job(std::move(job), s);
  FAILPOINT(beforeRangeStreamChunk);
  bool goes_on = true;
  if (!page.kvs.items.empty()) {
    size_t bytes = bytes_of(page.kvs);
    if (bytes < kStreamChunkBytes / 2)
      job->chunk_keys = std::min(job->chunk_keys * 2, kStreamChunkKeysMax);
    else if (bytes > kStreamChunkBytes * 2)
      job->chunk_keys = std::max<size_t>(job->chunk_keys / 2, 1);
    mvcc::RangeResult chunk;
    chunk.kvs = std::exchange(job->held, std::move(page.kvs));
    if (!chunk.kvs.items.empty()) goes_on = job->sink->on_chunk(chunk);
    if (job->over) return;  // closed from inside
  }
  if (job->cursor->done()) {
    job->result.kvs = std::move(job->held);
    job->result.revision = job->cursor->revision();
    job->result.count = job->cursor->count();
    job->result.more = job->cursor->more();
    return finish_range_job(std::move(job), Status());
  }
  if (goes_on) return continue_with_next_page(std::move(job));
  job->paused_since = replica_.now();
}

void Reads::end_paused_streams() {
  if (has_free_cursor()) return;
  std::vector<std::shared_ptr<RangeJob>> paused;
  for (const auto& [id, job] : range_jobs_)
    if (job->paused_since && replica_.now() - *job->paused_since >= kStreamPauseMax) paused.push_back(job);
  for (const std::shared_ptr<RangeJob>& job : paused)
    finish_range_job(job, {Code::kResourceExhausted, "fairlead: the stream was not read while other reads waited"});
}

}  // namespace fairlead::node
