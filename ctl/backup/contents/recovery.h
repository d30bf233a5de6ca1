// Restores the chosen history from its best backup. With Goal::skip_damaged it falls back to earlier ones.
#pragma once

#include "ctl/backup/contents/contents.h"
#include "ctl/backup/format/replay.h"

namespace fairlead::archive {

// Writes the restored data. An error with the code kDataLoss lets the recovery try another backup.
class Restorer {
 public:
  struct Limits {
    Ancestry parent;                            // of the backup, as far as the store has it
    int64_t revision_max = Ancestry::kNoLimit;  // Later revisions were abandoned.
    size_t skipped = 0;                         // the number of better backups that were damaged
  };

  virtual ~Restorer() = default;
  virtual Status restore(const backup::Candidate& snapshot, const Limits& limits) = 0;
  virtual Status restore(const Replay& replay, const Limits& limits) = 0;
  virtual void log(const std::string& message) = 0;
};

struct Recovery {
  Goal goal;
  std::optional<backup::Key> key = {};
  Ancestry cluster = {};    // of the running cluster that the data is for, if there is one
  bool exact_line = false;  // Backups of unknown ancestry do not count as part of `cluster`.
  bool named = false;       // The user has passed the URL of one backup or generation.
};

// The URL of one backup or generation is a choice of its timeline, even if that is test data or another cluster's.
void choose_named_item(const backup::Location& location, const Contents& contents, Recovery& recovery);

// `contents` must have a snapshot or a generation.
Status recover(Catalog& catalog, const Contents& contents, const Recovery& recovery, Restorer& restorer);
// For the point that a replay to a time has reached.
Status check_revision(const Point& point, const Restorer::Limits& limits);

}  // namespace fairlead::archive
