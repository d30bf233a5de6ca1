// Merges small change files, and removes generations that have left the recovery window. Neither needs the key.
#pragma once

#include "ctl/archive/catalog.h"

namespace fairlead::archive {

// Merges aligned groups of 16, 256 and 4096 blocks, so concurrent archivers write identical files. The newest file is
// left alone. A merged file is read back before its parts are removed.
Status merge_files(Catalog& catalog, const Generation& generation);

// `all` belongs to one archive. The window ends at its last point, and does not count interruptions, so neither a stopped
// archiver nor a wrong clock expires anything.
std::vector<const Generation*> expired_generations(const std::vector<Generation>& all, int64_t window_ms);

// Removes the newest files first, so that what an interruption leaves is still valid.
Status remove_generation(backup::Store& store, const Generation& generation);

}  // namespace fairlead::archive
