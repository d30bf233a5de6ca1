// Merges small change files, which needs no encryption key.
#pragma once

#include "ctl/backup/format/catalog.h"

namespace fairlead::archive {

// Merges aligned groups of 16, 256 and 4096 blocks, so concurrent archivers write identical files. The newest file is
// left alone.
Status merge_files(Catalog& catalog, const Generation& generation);
// Reads a merged file back, and then removes its parts. A later call does this, which spares concurrent readers.
Status remove_merged_parts(Catalog& catalog, const Generation& generation);

}  // namespace fairlead::archive
