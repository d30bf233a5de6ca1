// Chooses which history in a store is meant, for restores, rollbacks and followers of an archive.
//
// A choice returns stages in order of preference; the later ones are for when the earlier are damaged. If the store cannot
// tell, it fails with kInvalidArgument, and its message lists what the user can choose from.
#pragma once

#include "ctl/backup/history/stages.h"

namespace fairlead::history {

struct Request {
  std::optional<int64_t> time_ms = {}, revision = {};  // Without both, the latest point is meant.
  Ancestry line = {};       // of the timeline that is meant, or empty to let the store decide
  bool exact_line = false;  // The user has named the timeline, so backups of unknown ancestry are not used.
  bool named = false;       // The user has named the very backup, which settles any conflict.
};

Result<std::vector<Stage>> choose_latest(const Inventory& inventory, const Request& request);  // latest.cc
Result<Stage> choose_point(const Inventory& inventory, const Request& request);                // points.cc

inline Result<std::vector<Stage>> choose_history(const Inventory& inventory, const Request& request) {
  if (!request.time_ms && !request.revision) return choose_latest(inventory, request);
  ASSIGN_OR_RETURN(Stage stage, choose_point(inventory, request));
  return std::vector{std::move(stage)};
}

// following.cc: returns the timeline that a standby on this one should read next, or 0 if the store has none for it.
uint64_t timeline_to_follow(const Inventory& inventory, uint64_t standby);

// Fails if the line was created empty after a backup without ancestry had reached this revision.
Status check_no_earlier_cluster(const Inventory& inventory, const Ancestry& line, int64_t revision);  // latest.cc

}  // namespace fairlead::history
