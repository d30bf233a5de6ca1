#include "server/node/hasher.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/planted.h"
#include "server/mvcc/errors.h"
#include "server/mvcc/history_limits.h"

namespace fairlead::node {
namespace {
constexpr size_t kStepBytes = 4 << 20;  // then the worker is free for other jobs
}

struct Hasher::Job {
  int64_t compact = -1;
  std::vector<std::string> unhashed;
  HashReply reply;
  HashDone done;
  io::Nanos deadline = 0;
  std::optional<mvcc::Keyspace::Pin> pin;
  std::unique_ptr<storage::HashKvJob> work;
};

void Hasher::hash_kv(int64_t revision, HashDone done) {
  auto refuse = [&](const Status& reason) { replica_.post([done = std::move(done), reason] { done(reason, {}); }); };
  auto job = std::make_shared<Job>();
  job->compact = replica_.keyspace().compact_revision();
  job->reply.revision = replica_.keyspace().revision();
  if (revision > 0 && revision < job->compact) return refuse(mvcc::err_compacted());
  if (revision > job->reply.revision) return refuse(mvcc::err_future_revision());
  if (replica_.stopping || replica_.install.switching)
    return refuse(replica_.stopping ? err_stopped() : err_leader_changed());
  if (hashes_ >= kHashesMax) return refuse(err_too_many_requests());
  job->reply.kv.hash_revision = revision <= 0 ? job->reply.revision : revision;
  auto unhashed = replica_.keyspace().history_limits().unhashed_keys(job->reply.kv.hash_revision);
  if (!unhashed.is_ok()) return refuse(unhashed.status());
  job->unhashed = std::move(*unhashed);
  ++hashes_;
  job->deadline = replica_.now() + replica_.config.request_timeout();
  job->done = std::move(done);
  if (job->reply.kv.hash_revision <= replica_.store->state().revision || PLANTED(kHashBeforeCheckpoint))
    return run(std::move(job));
  job->pin = replica_.keyspace().pin(std::max<int64_t>(job->compact, 1));
  waiting_.push_back(std::move(job));
  checkpointer_.request();
  replica_.schedule_iteration();
}

// Starts the jobs whose revision is on disk, and fails those that timed out. No job starts during a snapshot install,
// because the disk is then ahead of the keyspace and may be compacted further.
void Hasher::serve_waiting() {
  if (waiting_.empty() || replica_.install.switching) return;
  io::Nanos now = replica_.now();
  for (auto& job : std::exchange(waiting_, {})) {
    if (job->reply.kv.hash_revision <= replica_.store->state().revision) {
      run(std::move(job));
    } else if (now >= job->deadline) {
      finish(*job, err_timeout());
    } else {
      if (!checkpointer_.running()) checkpointer_.request();
      waiting_.push_back(std::move(job));
    }
  }
}

void Hasher::run(std::shared_ptr<Job> job) {
  job->work = std::make_unique<storage::HashKvJob>(*replica_.world.disk, replica_.store->dir(), replica_.store->pin(),
                                                   job->compact, job->reply.kv.hash_revision, std::move(job->unhashed));
  if (job->pin) replica_.keyspace().unpin(*std::exchange(job->pin, std::nullopt));  // the list is pinned now
  step(std::move(job));
}

void Hasher::step(std::shared_ptr<Job> job) {
  auto status = std::make_shared<Status>();
  replica_.world.workers->run_background([job, status] { *status = job->work->step(kStepBytes); },
                                         replica_.guard([this, job, status, began = replica_.now_precise()] {
                                           replica_.stats.hash_check_time += replica_.now_precise() - began;
                                           if (!status->is_ok()) return finish(*job, *status);
                                           if (!job->work->done()) return step(job);
                                           job->reply.kv = job->work->result();
                                           finish(*job, Status());
                                         }));
}

void Hasher::finish(Job& job, const Status& status) {
  if (job.pin) replica_.keyspace().unpin(*std::exchange(job.pin, std::nullopt));
  job.work = nullptr;
  --hashes_;
  if (status.code() == Code::kDataLoss)
    replica_.logger().error("cannot hash the data of this member", {{"error", status.message()}});
  job.done(status, job.reply);
}

// Called at shutdown and before the state is replaced, because the pins belong to the old keyspace.
void Hasher::fail_waiting(const Status& reason) {
  for (auto& job : std::exchange(waiting_, {})) finish(*job, reason);
}

bool Hasher::comparable() const {
  const state::Replication& replication = replica_.state().replication();
  return replication.role != state::ClusterRole::kStandby ||
         (replication.standby.consistent && !replica_.keyspace().applying());
}

uint32_t Hasher::metadata_hash() const { return static_cast<uint32_t>(replica_.keyspace().side().hash()); }

}  // namespace fairlead::node
