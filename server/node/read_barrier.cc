#include "server/node/read_barrier.h"

#include <algorithm>
#include <utility>

#include "base/planted.h"

namespace fairlead::node {
namespace {
constexpr io::Nanos kSlowReadIndex = 500 * io::kMillisecond;  // etcd retries a read index after this time
constexpr size_t kCapacityKept = 1024;
}  // namespace

void ReadBarrier::wait(Done ready) {
  Status refused;
  if (replica_.stopping)
    refused = err_stopped();
  else if (waiting_ >= kReadsMax)
    refused = err_too_many_requests();
  if (!refused.is_ok()) {
    replica_.post([ready = std::move(ready), refused] { ready(refused); });
    return;
  }
  if (PLANTED(kStaleRead)) {
    replica_.post([ready = std::move(ready)] { ready(Status()); });
    return;
  }
  ++waiting_;
  new_reads_.push_back(std::move(ready));
}

bool ReadBarrier::is_needless() const {
  const raft::Raft& raft = *replica_.raft;
  const state::State& state = replica_.state();
  return raft.config().voters.size() == 1 && raft.is_leader() && raft.config().is_voter(replica_.id()) &&
         state.applied() == raft.commit() && state.applied_term() == raft.term() &&
         state.configuration() == raft.config() && check_role({}, false).is_ok();
}

void ReadBarrier::confirm_leader(Done done) {
  if (replica_.stopping) return replica_.post([done = std::move(done)] { done(err_stopped()); });
  const ReadId id = replica_.raft->read();
  if (confirmations_.empty() || confirmations_.back().id != id)
    confirmations_.push_back({id, replica_.now() + replica_.config.request_timeout(), 0, std::nullopt, {}});
  confirmations_.back().waiting.push_back(std::move(done));
  replica_.schedule_iteration();
}

Status ReadBarrier::check_role(const Status& waited, bool serializable) const {
  if (!waited.is_ok() || PLANTED(kStandbyServesLinearizable)) return waited;
  RETURN_IF_ERROR(gate_.check());
  const state::Replication& replication = replica_.state().replication();
  return serializable ? replication.check_readable() : replication.check_primary();
}

void ReadBarrier::authorize(std::function<Status()> check, Done done) {
  if (Status s = check(); s.is_ok()) return done(s);
  wait([check = std::move(check), done = std::move(done)](const Status& barrier) {
    Status s = check();
    done(barrier.is_ok() || s.is_ok() ? s : barrier);
  });
}

void ReadBarrier::submit() {
  if (new_reads_.empty()) return;
  Batch& batch = batches_.emplace_back();
  batch.id = replica_.raft->read();
  batch.deadline = replica_.now() + replica_.config.request_timeout();
  batch.waiting = std::exchange(new_reads_, {});
}

void ReadBarrier::on_read_index(const raft::ReadReady& ready) {
  for (Batch& batch : batches_) {
    if (batch.id > ready.read_id || batch.index) continue;
    batch.index = ready.index;
    batch.confirmed_at = replica_.now();
  }
  for (; !confirmations_.empty() && confirmations_.front().id <= ready.read_id; confirmations_.pop_front())
    replica_.post([waiting = std::move(confirmations_.front().waiting)] {
      for (const Done& done : waiting) done(Status());
    });
}

void ReadBarrier::release() {
  if (replica_.install.switching) return;  // the index does not match the segments on disk
  while (!batches_.empty() && batches_.front().index && replica_.state().applied() >= *batches_.front().index) {
    io::Nanos asked = batches_.front().deadline - replica_.config.request_timeout();
    if (replica_.now() - asked > kSlowReadIndex) ++replica_.stats.slow_read_indexes;
    std::vector<Done> waiting = std::move(batches_.front().waiting);
    io::Nanos confirmed_at = std::max<io::Nanos>(batches_.front().confirmed_at, 1);
    batches_.pop_front();
    waiting_ -= waiting.size();
    replica_.answering = {asked, 0, Index(), asked, confirmed_at, replica_.now()};
    for (Done& done : waiting) done(Status());
    replica_.answering = {};
    // Reuse the capacity for the next batch. Growing a vector makes malloc consolidate its cache of small blocks.
    waiting.clear();
    if (new_reads_.empty() && waiting.capacity() <= kCapacityKept) new_reads_.swap(waiting);
  }
}

// Reads that already have their index and are waiting for apply can also time out.
void ReadBarrier::tick() {
  std::vector<Done> late;
  while (!batches_.empty() && batches_.front().deadline <= replica_.now()) {
    for (Done& done : batches_.front().waiting) late.push_back(std::move(done));
    batches_.pop_front();
    ++replica_.stats.read_indexes_failed;
    ++replica_.stats.slow_read_indexes;
  }
  waiting_ -= late.size();
  for (; !confirmations_.empty() && confirmations_.front().deadline <= replica_.now(); confirmations_.pop_front())
    for (Done& done : confirmations_.front().waiting) late.push_back(std::move(done));
  for (Done& done : late) done(err_timeout());
}

void ReadBarrier::fail_all(const Status& reason) {
  std::vector<Done> all = std::move(new_reads_);
  new_reads_.clear();
  for (Batch& batch : batches_)
    for (Done& done : batch.waiting) all.push_back(std::move(done));
  for (Batch& batch : std::exchange(confirmations_, {}))
    for (Done& done : batch.waiting) all.push_back(std::move(done));
  batches_.clear();
  waiting_ = 0;
  for (Done& done : all) done(reason);
}

}  // namespace fairlead::node
