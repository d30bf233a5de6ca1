#include "server/node/log_writer.h"

#include <vector>

#include "base/failpoint.h"
#include "base/planted.h"

namespace fairlead::node {

void LogWriter::submit(const raft::Ready& ready) {
  raft::WriteSeq seq = ready.write_seq;
  in_flight_.emplace_back(seq, replica_.now());
  if (ready.log_reset) {
    FAILPOINT(raftBeforeWALSaveSnaphot);
    replica_.log->restart_at(ready.log_reset->index, ready.log_reset->term, ready.hard_state, seq);
    CHECK(ready.to_append.empty(), "cannot append entries while resetting the WAL");
    return;
  }
  FAILPOINT(raftBeforeSave);
  if (!ready.to_append.empty() && !ready.to_append.back().empty()) {
    const raft::Entries& run = ready.to_append.back();
    replica_.marks.written(seq, run[run.size() - 1].index, replica_.now());
  }
  if (ready.to_append.size() == 1) {
    const raft::Entries& run = ready.to_append.front();
    replica_.log->append(ready.hard_state, {run.begin(), run.size()}, seq);
    return;
  }
  std::vector<raft::Entry> all;
  for (const raft::Entries& run : ready.to_append) all.insert(all.end(), run.begin(), run.end());
  replica_.log->append(ready.hard_state, all, seq);
}

void LogWriter::on_durable(raft::WriteSeq upto) {
  while (!in_flight_.empty() && in_flight_.front().first <= upto) in_flight_.pop_front();
  ++completed_;
  FAILPOINT(raftAfterSave);
  replica_.marks.durable(upto, replica_.now());
  replica_.raft->log_durable(PLANTED(kDurableTooFar) && !in_flight_.empty() ? in_flight_.back().first : upto);
}

void LogWriter::read_old_entries(const raft::ReadLogRequest& request) {
  replica_.log->read(request.from, request.to_index + 1, request.bytes_max,
                     [this, to = request.to](Result<storage::Log::Entries> entries) {
                       if (!entries.is_ok() && entries.code() == Code::kDataLoss)
                         return replica_.fatal(entries.status());
                       replica_.raft->log_entries(
                           to, entries.is_ok() ? raft::Entries(std::move(*entries)) : raft::Entries());
                     });
}

void LogWriter::tick() {
  if (in_flight_.empty() || replica_.now() - in_flight_.front().second <= replica_.config.election_timeout) return;
  ++replica_.stats.stalls;
  replica_.raft->stalled();
}

}  // namespace fairlead::node
