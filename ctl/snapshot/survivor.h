// Snapshots of members that are stopped.
#pragma once

#include <memory>
#include <string>

#include "ctl/cli/command.h"
#include "server/import/survivor.h"

namespace fairlead::ctl {

Status replay(import::Survivor& survivor);  // runs the loop until its log is applied

// Saves what a stopped member has in `dir` to the new file `path`; ends the program if that fails. wal_dir: where its
// log is, if elsewhere.
std::unique_ptr<import::Survivor> save_survivor(Context& context, const std::string& dir, const std::string& wal_dir,
                                                const std::string& path);

}  // namespace fairlead::ctl
