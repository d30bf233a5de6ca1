// The point in a store that `snapshot restore` and `rollback` read: the flags that select it, and the report of what was read.
#pragma once

#include "ctl/backup/commands/commands.h"
#include "ctl/backup/contents/recovery.h"

namespace fairlead::ctl {

Command& add_point_flags(Command& verb);  // adds --to-time and --timeline; the verb has --to-rev
archive::Goal goal_of(const Context& c);  // exits if those flags are invalid

// Also warns of folders that cannot be read.
archive::Recovery recovery_of(Context& c, const backup::Location& location, const archive::Contents& contents,
                              std::optional<backup::Key> key);

// Prints the point that a replay has reached to standard error, and returns it as the JSON for --result-file.
std::string report_point(const backup::Store& store, const archive::Replay& replay, const archive::Point& point);

}  // namespace fairlead::ctl
