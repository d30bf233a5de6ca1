// Computes the result of `snapshot restore --result-file` and stores it in the new data directory. A repeated restore
// can then report the same result, even if the source is gone or a member has since used the directory.
#pragma once

#include <string>

#include "server/import/import.h"

namespace fairlead::ctl {

// Stores the result in the restored directory. The result is `metadata`, a JSON object that describes the snapshot,
// plus the key count, hash and size under "restored". `skipped` is the number of newer backups that were damaged.
Status record_result(const import::RestoreArgs& args, const import::Report& report, const std::string& metadata,
                     size_t skipped);
// Returns the stored result, or {"existing":true} if there is none.
Result<std::string> recorded_result(const std::string& data_dir);

}  // namespace fairlead::ctl
