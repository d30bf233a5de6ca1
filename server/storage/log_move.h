// Moves the WAL out of a restored data directory when the member is started with --wal-dir.
#pragma once

#include <string>

#include "base/status.h"
#include "server/io/io.h"

namespace fairlead::storage {

// Blocks, and needs exclusive access to both directories. The WAL must be unused since the restore, and is therefore
// small. Does nothing if `from` has no WAL. After a crash the complete WAL is in either `from` or `to`.
Status move_unused_log(io::Disk& disk, const std::string& from, const std::string& to);

}  // namespace fairlead::storage
