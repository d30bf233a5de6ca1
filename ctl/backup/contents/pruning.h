// Applies the user's retention rules to each line in a store. It needs no encryption key.
#pragma once

#include "ctl/backup/contents/contents.h"

namespace fairlead::archive {

// `contents` has one archive. The window of a line ends at its last point, and does not count interruptions, so neither a
// stopped archiver nor a wrong clock expires anything.
std::vector<const Generation*> expired_generations(const Contents& contents, int64_t window_ms);
// Removes the newest files first, so that what an interruption leaves is still valid.
Status remove_generation(backup::Store& store, const Generation& generation);
// Returns the records of the timelines that have ended and have no backups left.
std::vector<const TimelineRecord*> expired_records(const Contents& contents);

// Returns retention rules for backup::prune_backups() that treat each line separately.
backup::KeptBy retention_by_line(const backup::Store& store, Listing archive, const backup::Retention& rules,
                                 int64_t now_ms);

}  // namespace fairlead::archive
