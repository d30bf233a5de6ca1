#include "ctl/backup/archiver/archived_cluster.h"

#include "base/planted.h"
#include "ctl/stream/position.h"

namespace fairlead::archive {

Result<ClusterStatus> ArchivedCluster::status() {
  Result<ClusterStatus> status = source_->status();
  if (status.is_ok() && status->role() == ClusterStatus::PRIMARY && status->gated())
    return source_error(unavailable("the source does not serve as a primary yet; archiving begins when it does"));
  if (status.is_ok() && status->timelines().empty())
    status = source_->change_role(
        replicator::role_request(replicator::RoleRequest::START_TIMELINE, *status, session_.env.random()));
  if (!status.is_ok()) return source_error(status.status());
  if (status->role() == ClusterStatus::STANDBY) {
    // A restore should learn that the archive has ended at a switchover.
    if (replicator::successor_of(timeline_, *status) != nullptr) std::ignore = record_timeline(*status);
    return source_error(unavailable("the source is a standby; archiving begins when it is promoted"));
  }
  timeline_ = replicator::timeline_of(*status);
  if (const Status recorded = record_timeline(*status); !recorded.is_ok()) session_.report(recorded);
  return status;
}

// A restore must learn of a new timeline even if the cluster is lost before its first base backup is complete.
Status ArchivedCluster::record_timeline(const ClusterStatus& source) {
  const uint64_t timeline = replicator::timeline_of(source);
  if (recorded_timeline_ == timeline || source.ancestry().empty() || PLANTED(kTimelineNotRecorded)) return {};
  RETURN_IF_ERROR(write_timeline_record(catalog_.store(), root_, replicator::ancestry_of(source)));
  recorded_timeline_ = timeline;
  list_records_at_ = 0;
  return {};
}

const std::vector<TimelineRecord>& ArchivedCluster::timeline_records() {
  constexpr int64_t kListIntervalMs = 3'600'000;
  if (session_.env.now_ms() < list_records_at_) return records_;
  // The source gets its ancestry when it is upgraded, which does not interrupt a generation.
  if (recorded_timeline_ != timeline_) std::ignore = status();
  list_records_at_ = session_.env.now_ms() + kListIntervalMs;
  if (const Result<Listing> listing = catalog_.list(root_ + "timelines/"); listing.is_ok()) records_ = listing->records;
  return records_;
}

// These are the checks with which a recorder continues a generation. A compacted revision cannot be compared, and passes.
Result<bool> ArchivedCluster::has_data_of(const ClusterStatus& source, const ClusterStatus& archived) {
  const replicator::Position end{archived.revision(), archived.checksum(), archived.applied_index()};
  if (!end.check_source(source).is_ok()) return false;
  if (end.checksum == 0 || end.resume_at(source) != end.revision) return true;
  bool same = true;
  const Status status =
      source_->stream(source, archived, end.revision, [&](const replicator::Chunk& chunk) -> Result<bool> {
        std::string_view records = chunk.records;
        if (records.empty()) return chunk.complete_revision < end.revision && !session_.stopping;
        ASSIGN_OR_RETURN(const mvcc::KeyRecord first, mvcc::decode_key_record(records));
        same = end.check_record(first).is_ok();
        return false;
      });
  if (!status.is_ok() && !replicator::is_compacted(status)) return source_error(status);
  return same;
}

}  // namespace fairlead::archive
