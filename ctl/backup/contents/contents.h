// Reads what a location holds, and describes it for the choice of a history.
#pragma once

#include "ctl/backup/format/catalog.h"
#include "ctl/backup/format/selection.h"
#include "ctl/backup/history/stages.h"

namespace fairlead::archive {

using history::Item;
using history::Stage;

struct Contents {
  Listing archive;
  std::vector<backup::Candidate> backups;
  history::Inventory inventory;  // Its items are the generations, and then the backups.

  const Generation& generation(size_t item) const { return archive.generations[item]; }
  const backup::Candidate& backup(size_t item) const { return backups[item - archive.generations.size()]; }
};

Contents make_contents(const backup::Store& store, Listing archive, std::vector<backup::Candidate> backups,
                       int64_t now_ms);

// Returns the archives below the location. `name` is a --name, "*" for all, or empty if there must be only one.
Result<Listing> read_archives(Catalog& catalog, const backup::Location& location, const std::string& name);
// Adds the snapshots. Fails if something unreadable could hide a later history, or a later part of `timeline` if the
// user has chosen one.
Result<Contents> read_contents(Catalog& catalog, const backup::Location& location, const std::string& name,
                               int64_t now_ms, uint64_t timeline = 0);

// A range of revisions between two generations of one line, which may be on different timelines.
struct Handover {
  const Generation* before = nullptr;  // null if the later generation is the first of its line
  bool is_gap = false;                 // Some revisions cannot be restored.
  bool is_interrupted = false;         // They can be restored, but not by time.
};
Handover handover_to(const Contents& contents, const Generation& next);

}  // namespace fairlead::archive
