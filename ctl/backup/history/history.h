// Chooses which history in a store is meant, for restores, rollbacks, followers and retention. It is pure: it reads no
// store and no clock. docs/decisions/0041-timelines.md has the reasons for the rules.
//
// The line of a timeline consists of itself and its ancestors, each up to the revision at which its child branched off.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "server/state/ancestry.h"

namespace fairlead::archive {

// A snapshot, or a generation of an archive.
struct Item {
  std::string url;
  bool snapshot = false;
  uint64_t timeline = 0;  // 0 if it names none
  bool complete = true;   // It is not known to be damaged from its start, and a generation has its base backup.
  bool broken = false;    // It cannot be read to its end, so it may have later writes than it shows.
  bool primary = true;    // false for the snapshot of a standby or a demoted cluster
  int64_t first_revision = 0, last_revision = 0;
  int64_t first_ms = 0, last_ms = 0;  // by the clock of the program that wrote it
  int64_t latest_ms = 0;              // later than last_ms if that clock was set back
  uint64_t epoch = 0;     // of a generation: how often its source was restored without getting a new timeline
  int64_t stored_at = 0;  // when its last object was written, in Unix seconds by the store's clock
};

class Inventory {
 public:
  std::vector<Item> items;  // Generations are in the order in which they were started.

  // `stored_at` is the time of the timeline's record in the store, if it has one.
  void add_timeline(const state::Ancestry& ancestry, int64_t stored_at = 0);
  // Returns at least the timeline itself.
  state::Ancestry ancestry(uint64_t timeline) const;
  std::vector<uint64_t> timelines() const;  // in the order in which they began
  // The files of etcd and of feature level 7 do not record where their data came from, unless a later timeline does.
  bool is_recorded(uint64_t timeline) const;
  // A timeline has ended if a switchover replaced it, or if a related one began after its last record as a primary.
  // Only timelines that had begun by `by_ms` count.
  bool has_ended(uint64_t timeline, int64_t now_ms, int64_t by_ms = INT64_MAX) const;
  // Returns the recorded timelines that have not ended and whose line has a backup, without those of drills.
  std::vector<uint64_t> current_timelines(int64_t now_ms) const;
  std::string describe(uint64_t timeline) const;

  bool are_related(uint64_t a, uint64_t b) const;  // Timelines of unknown origin count as related.
  bool is_drill(uint64_t timeline) const;
  bool is_empty(uint64_t timeline) const;  // It was created empty, and no backup shows a write.
  // Returns whether an archiver has seen the cluster go back since, as after a restore of etcd or of a disk image.
  bool was_reverted(const Item& item) const;
  bool is_ancestor(uint64_t ancestor, uint64_t of) const;
  int64_t began_ms(uint64_t timeline) const;
  int64_t last_primary_ms(uint64_t timeline) const;
  int64_t last_revision(uint64_t timeline) const;  // 0 if it has no backup

 private:
  struct Timeline {
    state::Ancestry ancestry;
    bool recorded = false;
    int64_t stored_at = 0;
  };
  bool is_ended_by(uint64_t timeline, uint64_t other, int64_t now_ms) const;

  std::map<uint64_t, Timeline> timelines_;
};

struct Request {
  std::optional<int64_t> time_ms = {}, revision = {};  // Without both, the latest point is meant.
  state::Ancestry line = {};  // of the timeline that is meant, or empty to let the store decide
  bool exact_line = false;    // The user has named the timeline, so backups of unknown ancestry are not used.
  int64_t now_ms = 0;
};

// Backups that may be compared with each other.
struct Stage {
  uint64_t timeline = 0;  // 0 for those of unknown ancestry, which are ordered by time
  int64_t revision_max = INT64_MAX;
  std::vector<size_t> generations = {};  // indexes of items, in their order
  std::vector<size_t> snapshots = {};    // the best first
  std::string warning = {};              // for the user, if the data comes from this stage
};

// Returns the stages in order of preference; the later ones are for when the earlier are damaged. Fails with
// kInvalidArgument and a list of the choices if the request is ambiguous.
Result<std::vector<Stage>> choose_history(const Inventory& inventory, const Request& request);

// Returns the timeline that a standby with this ancestry should read next, or 0 if the store has none for it.
uint64_t timeline_to_follow(const Inventory& inventory, const state::Ancestry& standby, int64_t now_ms);

// Retention applies its rules to each line separately, and keeps what any of them keeps.
struct RetainedLine {
  std::vector<size_t> items;
  std::optional<size_t> latest;  // what a restore of the line would use, which must be kept too
};
std::vector<RetainedLine> lines_to_retain(const Inventory& inventory, bool snapshots, int64_t now_ms);

}  // namespace fairlead::archive
