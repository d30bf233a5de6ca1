// What `snapshot restore --result-file` says of the data directory that it made. The text is kept in the directory, so
// that a repetition can say the same, also when the source is gone or a member has run there since. Blocking.
#pragma once

#include <string>

#include "server/import/import.h"

namespace fairlead::ctl {

// Opens the directory of `args` as a member does, and keeps `facts` (JSON) in it, with what was found as "restored".
// `skipped`: newer backups that were damaged.
Status record_result(const import::RestoreArgs& args, const import::Report& report, const std::string& facts,
                     size_t skipped);
// {"existing":true} for a directory in which nothing was recorded.
Result<std::string> recorded_result(const std::string& data_dir);

}  // namespace fairlead::ctl
