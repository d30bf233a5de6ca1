// The parts of `snapshot restore`, `list`, `verify` and `prune`, and of `rollback`, that concern continuous backups.
#pragma once

#include "ctl/backup/contents/recovery.h"
#include "ctl/backup/commands/commands.h"

namespace fairlead::ctl {

Command& add_point_flags(Command& verb);  // adds --to-time and --timeline; the verb has --to-rev
archive::Goal goal_of(const Context& c);  // exits if those flags are invalid

// Also warns of folders that cannot be read.
archive::Recovery recovery_of(Context& c, const backup::Location& location, const archive::Contents& contents,
                              std::optional<backup::Key> key);
int64_t now_unix_ms();

// Prints the point that a replay has reached to standard error, and returns it as the JSON for --result-file.
std::string report_point(const backup::Store& store, const archive::Replay& replay, const archive::Point& point);

// These describe the recoverable windows, the gaps between them, and the spans without consistent points.
inline const std::vector<std::string> kWindowColumns = {"name", "timeline",  "state",       "from",
                                                        "to",   "revisions", "stored size", "location"};
std::vector<std::vector<std::string>> window_rows(const archive::Contents& contents, const backup::Store& store);
std::string windows_json(const archive::Contents& contents, const backup::Store& store);
// These describe the timelines, and which of them a restore would choose from.
void print_timelines(const archive::Inventory& inventory);  // to standard error, and only if there are several
std::string timelines_json(const archive::Inventory& inventory);

// Reads every generation to its end, and returns the last error.
Status verify_generations(archive::Catalog& catalog, const archive::Contents& contents,
                          const std::optional<backup::Key>& key);
Status prune_generations(const backup::Location& location, const std::string& name, int64_t window_ms, bool dry_run);
// Removes all snapshots and generations of a timeline, unless they are the only ones with this name.
Status prune_timeline(const backup::Location& location, const std::string& name, uint64_t timeline, bool dry_run);

}  // namespace fairlead::ctl
