// The cluster that an archiver reads, and the records of its timelines in the store.
#pragma once

#include "ctl/backup/archiver/session.h"
#include "ctl/backup/format/catalog.h"

namespace fairlead::archive {

class ArchivedCluster {
 public:
  ArchivedCluster(Session& session, Catalog& catalog, std::string root)
      : session_(session), catalog_(catalog), root_(std::move(root)) {}

  // Also records the cluster's timeline. Fails while the cluster is a standby, or waits for its role.
  Result<ClusterStatus> status();
  uint64_t timeline() const { return timeline_; }         // 0 until status() has succeeded
  const std::vector<TimelineRecord>& timeline_records();  // They are listed once an hour.
  // Returns whether the archive, which ends at `archived`, has this cluster's data. `source` must be later than that.
  Result<bool> has_data_of(const ClusterStatus& source, const ClusterStatus& archived);

 private:
  Status record_timeline(const ClusterStatus& source);

  Session& session_;
  Catalog& catalog_;
  const std::string root_;
  const std::shared_ptr<replicator::Source> source_ = session_.open_source();
  uint64_t timeline_ = 0;
  uint64_t recorded_timeline_ = 0;  // the last one that is known to have a record in the store
  std::vector<TimelineRecord> records_;
  int64_t list_records_at_ = 0;
};

}  // namespace fairlead::archive
