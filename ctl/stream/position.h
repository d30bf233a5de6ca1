// Resumes a change stream where a standby or an archive has stopped, and detects a source that has another history now.
#pragma once

#include <algorithm>

#include "ctl/stream/cluster.h"
#include "server/mvcc/record.h"

namespace fairlead::replicator {

// Errors have the code kDataLoss.
struct Position {
  int64_t revision = 0;   // 0 before the first copy
  uint32_t checksum = 0;  // of the first record of that revision, or 0 if it is unknown
  uint64_t index = 0;     // the source's applied index

  static constexpr std::string_view kDiverged = "SOURCE_DIVERGED";
  static Status diverged(const std::string& evidence) {
    return data_loss("the source was restored or replaced: " + evidence).with_reason(kDiverged);
  }
  static bool is_divergence(const Status& status) { return status.reason() == kDiverged; }

  // `source` must be on the same timeline.
  Status check_source(const ClusterStatus& source) const {
    if (source.revision() < revision)
      return diverged("it is at revision " + std::to_string(source.revision()) + ", and the copy at " +
                      std::to_string(revision));
    return source.applied_index() < index ? diverged("its Raft index has decreased") : Status();
  }

  // Returns where to start reading. The last revision is read again if possible, so that check_record() sees it.
  int64_t resume_at(const ClusterStatus& source) const {
    return revision == 0 || revision > std::max<int64_t>(source.compact_revision(), 1) ? revision : revision + 1;
  }

  Status check_record(const mvcc::KeyRecord& record) const {
    if (record.position != mvcc::Position{revision, 0} || checksum == 0 ||
        checksum == mvcc::key_record_checksum(record))
      return {};
    return diverged("revision " + std::to_string(revision) + " has different content");
  }
};

}  // namespace fairlead::replicator
