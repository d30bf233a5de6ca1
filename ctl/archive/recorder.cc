#include "ctl/archive/recorder.h"

#include <algorithm>

namespace fairlead::archive {

namespace {

constexpr int64_t kPointIntervalMs = 100;
constexpr std::chrono::milliseconds kSourceRetry{250};

Status source_replaced() { return data_loss("the source was restored, replaced or promoted"); }

}  // namespace

Status source_error(const Status& status) {
  return failure(replicator::is_retryable(status) ? Reason::kClusterUnavailable : Reason::kInvalidArgument,
                 std::string(status.message()));
}

Recorder::Recorder(Session& session, const std::string& dir, const Header& next)
    : session_(session), dir_(dir), uploader_(session, dir, next), position_(next.position), thread_([this] {
        const Status recorded = run(), uploaded = uploader_.finish();
        end_ = uploaded.is_ok() ? recorded : uploaded;
        done_ = true;
      }) {}

Recorder::~Recorder() {
  retire();
  std::ignore = result();
}

Status Recorder::result() {
  if (thread_.joinable()) thread_.join();
  return end_;
}

Status Recorder::run() {
  const std::shared_ptr<replicator::Source> source = session_.open_source();
  for (;; std::this_thread::sleep_for(kSourceRetry)) {
    const Status status = stream(*source);
    if (status.is_ok() || !end_.is_ok()) return end_;
    if (replicator::is_compacted(status) && position_.revision() != 0)
      return data_loss("the source has compacted the changes after revision " + std::to_string(position_.revision()));
    if (!replicator::is_retryable(status) || ending()) return source_error(status);
    uploader_.flush();
    session_.report(status);
  }
}

Status Recorder::stream(replicator::Source& source) {
  ASSIGN_OR_RETURN(const ClusterStatus now, source.status());
  if (replicator::timeline_of(now) != replicator::timeline_of(position_) || now.revision() < position_.revision() ||
      now.applied_index() < position_.applied_index())
    return end_ = source_replaced();
  position_.set_used_bytes(now.used_bytes());
  position_.set_election_timeout_ms(now.election_timeout_ms());
  partial_.clear();
  // The last revision is read again if possible, to check that the source still has the same history.
  const int64_t last = position_.revision();
  const int64_t from = last == 0 || last > std::max<int64_t>(now.compact_revision(), 1) ? last : last + 1;
  bool final_poll = false;
  return source.stream(now, ClusterStatus(position_), from, [&](const replicator::Chunk& chunk) -> Result<bool> {
    RETURN_IF_ERROR(end_ = consume(chunk));
    if (chunk.source_index == 0) return !ending() || has_base();
    if (final_poll) return false;
    std::this_thread::sleep_for(std::chrono::milliseconds(chunk.time_ms + kPointIntervalMs - session_.env.now_ms()));
    final_poll = ending();
    return true;
  });
}

Status Recorder::consume(const replicator::Chunk& chunk) {
  partial_ += chunk.records;
  const int64_t last = position_.revision();
  if (chunk.complete_revision < std::max<int64_t>(last, 1)) return {};
  size_t begin = 0, end = 0;
  uint32_t checksum = chunk.complete_revision == last ? position_.checksum() : 0;
  for (std::string_view rest = partial_; !rest.empty();) {
    ASSIGN_OR_RETURN(const mvcc::KeyRecord record, mvcc::decode_key_record(rest));
    if (record.position.main > chunk.complete_revision) break;
    end = partial_.size() - rest.size();
    if (record.position.main <= last) begin = end;
    if (record.position == mvcc::Position{last, 0} && position_.checksum() != 0 &&
        position_.checksum() != mvcc::key_record_checksum(record))
      return source_replaced();
    if (record.position == mvcc::Position{chunk.complete_revision, 0}) checksum = mvcc::key_record_checksum(record);
  }
  position_.set_revision(chunk.complete_revision);
  position_.set_checksum(checksum);
  position_.set_base_revision(chunk.source_index == 0 ? chunk.base_revision : 0);
  if (chunk.source_index != 0) position_.set_applied_index(chunk.source_index);
  if (chunk.compact_revision > 0 && chunk.compact_revision <= chunk.complete_revision)
    position_.set_compact_revision(std::max(position_.compact_revision(), chunk.compact_revision));
  if (chunk.superseded) session_.report(unavailable("the source is demoted: archive the new primary instead"));
  const state::Batch batch{.revision = position_.revision(),
                           .compact_revision = position_.compact_revision(),
                           .source_index = chunk.source_index,
                           .replaced_kinds = chunk.replaced_kinds,
                           .records = std::string_view(partial_).substr(begin, end - begin),
                           .metadata = chunk.metadata};
  RETURN_IF_ERROR(uploader_.add(batch, position_, !chunk.superseded));
  partial_.erase(0, end);
  return {};
}

}  // namespace fairlead::archive
