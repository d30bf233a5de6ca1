// The parts of `snapshot restore`, `list`, `verify` and `prune`, and of `rollback`, that concern continuous backups.
#pragma once

#include "ctl/archive/replay.h"
#include "ctl/snapshot/backups.h"

namespace fairlead::ctl {

Command& add_point_flags(Command& verb);  // adds --to-time and --timeline; the verb has --to-rev
archive::Goal goal_of(const Context& c);  // exits if those flags are invalid

// Returns the generations below the location. `name` is as for archive::select_archive().
Result<std::vector<archive::Generation>> find_generations(archive::Catalog& catalog, const backup::Location& location,
                                                          const std::string& name);

// Prints the point that a replay has reached to standard error, and returns it as the JSON for --result-file.
std::string report_point(const backup::Store& store, const archive::Generation& generation, const archive::Goal& goal,
                         const archive::Point& point);

// These describe the recoverable windows, the gaps between them, and the spans without consistent points.
inline const std::vector<std::string> kWindowColumns = {"name", "timeline",  "state",       "from",
                                                        "to",   "revisions", "stored size", "location"};
std::vector<std::vector<std::string>> window_rows(const std::vector<archive::Generation>& all,
                                                  const backup::Store& store);
std::string windows_json(const std::vector<archive::Generation>& all, const backup::Store& store);

// Reads every generation to its end, and returns the last error.
Status verify_generations(archive::Catalog& catalog, const std::vector<archive::Generation>& all,
                          const std::optional<backup::Key>& key);
Status prune_generations(const backup::Location& location, const std::string& name, int64_t window_ms, bool dry_run);

}  // namespace fairlead::ctl
