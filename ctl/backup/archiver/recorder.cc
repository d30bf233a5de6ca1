#include "ctl/backup/archiver/recorder.h"

#include <algorithm>

#include "base/planted.h"
#include "server/mvcc/history_limits.h"

namespace fairlead::archive {

namespace {

constexpr int64_t kPointIntervalMs = 100;
constexpr int64_t kSourceRetryMs = 250;

// Returns the oldest revision at which all keys can be read. keep-versions may have dropped versions after the compaction.
Result<int64_t> oldest_revision(const replicator::Chunk& first_point) {
  int64_t oldest = std::max<int64_t>({1, first_point.compact_revision, first_point.base_revision});
  for (std::string_view rest = first_point.metadata; !rest.empty();) {
    ASSIGN_OR_RETURN(const mvcc::SideRecord record, mvcc::decode_side_record(rest));
    if (record.kind != mvcc::SideKind::kHistoryLimit || record.flags != 0) continue;
    ASSIGN_OR_RETURN(const mvcc::HistoryLimit limit, mvcc::decode_history_limit(record.payload));
    oldest = std::max(oldest, limit.floor);
  }
  return oldest;
}

}  // namespace

Recorder::Recorder(Session& session, const std::string& dir, const Header& next, const std::optional<backup::Key>& key)
    : session_(session),
      dir_(dir),
      key_id_(key ? key->id() : ""),
      uploader_(session, dir, next, key),
      position_(next.position),
      in_base_(next.sequence == 1),
      thread_(session.env.spawn([this] {
        const Status recorded = run(), uploaded = uploader_.finish();
        end_ = uploaded.is_ok() ? recorded : uploaded;
        done_ = true;
      })) {}

Recorder::~Recorder() {
  retire();
  std::ignore = result();
}

Status Recorder::result() {
  thread_.reset();
  return end_;
}

Status Recorder::run() {
  const std::shared_ptr<replicator::Source> source = session_.open_source();
  for (;; session_.env.wait(kSourceRetryMs, nullptr)) {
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
  if (replicator::timeline_of(now) != replicator::timeline_of(position_))
    return end_ = data_loss("the source was restored, replaced or promoted, and is on another timeline");
  RETURN_IF_ERROR(end_ = resume_point().check_source(now));
  if (!now.ancestry().empty()) *position_.mutable_ancestry() = now.ancestry();
  position_.set_used_bytes(now.used_bytes());
  position_.set_election_timeout_ms(now.election_timeout_ms());
  partial_.clear();
  const int64_t from = resume_point().resume_at(now);
  // A reverted disk may have passed the same revision, so a generation continues only from a record that can be compared.
  // An idle source that compacts by itself would then need a base backup after every interruption, and is trusted instead.
  const bool is_idle = now.revision() == position_.revision() && now.compact_revision() == position_.compact_revision();
  if (from > position_.revision() && position_.checksum() != 0 && !is_idle)
    return end_ = data_loss("the source has compacted revision " + std::to_string(position_.revision()) +
                            ", at which the archive ends");
  bool final_poll = false;
  return source.stream(now, ClusterStatus(position_), from, [&](const replicator::Chunk& chunk) -> Result<bool> {
    if (chunk.demoted && !PLANTED(kDemotedWritesPoints)) return (end_ = consume_demoted(chunk)).is_ok();
    RETURN_IF_ERROR(end_ = consume(chunk));
    if (chunk.source_index == 0) return !ending() || has_base();
    if (final_poll) return false;
    session_.env.wait(chunk.time_ms + kPointIntervalMs - session_.env.now_ms(), nullptr);
    final_poll = ending();
    return true;
  });
}

// A consistent point says that this was the primary's data at its time, so a demoted cluster gets none.
Status Recorder::consume_demoted(replicator::Chunk chunk) {
  if (in_base_) return err_source_demoted();
  chunk.source_index = chunk.replaced_kinds = 0;
  chunk.metadata.clear();
  RETURN_IF_ERROR(consume(chunk));
  return chunk.complete_revision >= chunk.source_revision ? err_source_demoted() : Status();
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
    RETURN_IF_ERROR(resume_point().check_record(record));
    if (record.position == mvcc::Position{chunk.complete_revision, 0}) checksum = mvcc::key_record_checksum(record);
  }
  position_.set_revision(chunk.complete_revision);
  position_.set_checksum(checksum);
  position_.set_base_revision(chunk.source_index == 0 ? chunk.base_revision : 0);
  if (chunk.source_index != 0) {
    position_.set_applied_index(chunk.source_index);
    position_.set_keys(chunk.keys);
    position_.set_users(chunk.users);
    position_.set_has_v2_writes(chunk.has_v2_writes);
  }
  if (chunk.compact_revision > 0 && chunk.compact_revision <= chunk.complete_revision)
    position_.set_compact_revision(std::max(position_.compact_revision(), chunk.compact_revision));
  if (chunk.source_index != 0 && std::exchange(in_base_, false)) {
    ASSIGN_OR_RETURN(const int64_t oldest, oldest_revision(chunk));
    position_.set_oldest_revision(std::max(oldest, position_.compact_revision()));
  }
  const state::Batch batch{.revision = position_.revision(),
                           .compact_revision = position_.compact_revision(),
                           .source_index = chunk.source_index,
                           .replaced_kinds = chunk.replaced_kinds,
                           .records = std::string_view(partial_).substr(begin, end - begin),
                           .metadata = chunk.metadata};
  RETURN_IF_ERROR(uploader_.add(batch, position_));
  partial_.erase(0, end);
  if (partial_.empty()) partial_.shrink_to_fit();
  return {};
}

}  // namespace fairlead::archive
