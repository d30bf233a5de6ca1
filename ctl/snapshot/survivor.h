// Takes a snapshot from the data directory of a stopped member, such as the survivor of a lost quorum.
#pragma once

#include <memory>
#include <string>

#include "ctl/cli/command.h"
#include "server/import/survivor.h"

namespace fairlead::ctl {

Status replay(import::Survivor& survivor);  // runs the event loop until the member's WAL is applied

// Saves a snapshot of the data directory `dir` to the new file `path`, and exits on failure. `wal_dir` is empty unless
// the WAL is in a separate directory. Returns the member's state, such as its revision and last log entry.
std::unique_ptr<import::Survivor> save_survivor(Context& context, const std::string& dir, const std::string& wal_dir,
                                                const std::string& path);

}  // namespace fairlead::ctl
