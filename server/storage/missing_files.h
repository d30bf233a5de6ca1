// Finds data files that were deleted while the store uses them. An open descriptor still works after that, but the next
// start would fail.
#pragma once

#include <string>

#include "server/io/io.h"
#include "server/storage/store.h"

namespace fairlead::storage {

// Reports each missing file of `list` as damaged (damage.h). It blocks, so it belongs on a worker.
void report_missing_files(io::Disk& disk, const std::string& dir, const SegmentList& list);

}  // namespace fairlead::storage
