// The facts about the backups in a store, from which a history is chosen. This folder is pure: it reads no store and no
// clock. README.md gives the order in which to read it.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "base/timeline/ancestry.h"

namespace fairlead::history {

// The clocks of two machines may differ by this much without being wrong.
constexpr int64_t kClockToleranceMs = 60'000;

// A snapshot, or a generation of an archive.
struct Item {
  std::string url;
  bool snapshot = false;
  uint64_t timeline = 0;  // 0 if it names none
  bool complete = true;   // It is not known to be damaged from its start, and a generation has its base backup.
  bool broken = false;    // It cannot be read to its end, so it may have later writes than it shows.
  // A quorum of a primary has confirmed that last_revision was its current revision at last_ms. Other items have data,
  // but prove nothing about that time.
  bool confirmed = true;
  int64_t first_revision = 0, last_revision = 0;
  int64_t first_ms = 0, last_ms = 0;  // by the clock of the program that wrote it
  int64_t stored_at = 0;              // when its last object was written, in Unix seconds by the store's clock
  bool in_future = false;             // Inventory::add() sets this, and replaces last_ms with the store's time.

  // What the cluster had at the end. These are 0 for etcd and for earlier releases.
  uint64_t keys = 0, users = 0;
  bool has_v2_writes = false;

  // These describe a generation.
  int64_t latest_ms = 0;   // later than last_ms if the archiver's clock was set back
  uint64_t epoch = 0;      // how often an archiver has found other data on the same timeline
  int64_t demoted_ms = 0;  // when its archiver last found the cluster demoted, or 0
  bool disputed = false;   // Another archiver has seen a primary with the same timeline, but with other data.

  bool has_keys() const { return last_revision > 1 || has_v2_writes; }
  bool is_empty() const { return !has_keys() && users == 0; }
  bool has_more_than_root() const { return has_keys() || users > 1; }  // An installation may create that user.
  // A broken item counts, so that a restore reports the damage instead of using other data.
  bool is_usable() const { return complete || broken; }
};

class Inventory {
 public:
  explicit Inventory(int64_t now_ms) : now_ms_(now_ms) {}

  void add(Item item);
  // `stored_at` is the time of the timeline's record in the store, if it has one.
  void add_timeline(const Ancestry& ancestry, int64_t stored_at = 0);

  // The generations in the order in which they were started, and the snapshots.
  const std::vector<Item>& items() const { return items_; }
  const Item& item(size_t index) const { return items_[index]; }
  int64_t now_ms() const { return now_ms_; }
  bool is_future(int64_t time_ms) const { return time_ms > now_ms_ + kClockToleranceMs; }

  // ---- the relations between timelines

  std::vector<uint64_t> timelines() const;     // in the order in which they began
  Ancestry ancestry(uint64_t timeline) const;  // has at least the timeline itself
  // The files of etcd and of feature level 7 do not record where their data came from, unless a later timeline does.
  bool is_recorded(uint64_t timeline) const;
  bool is_test_data(uint64_t timeline) const;
  bool are_related(uint64_t a, uint64_t b) const;  // Timelines of unknown origin count as related.

  // ---- the data of a timeline

  int64_t last_revision(uint64_t timeline) const;  // 0 if it has no backup
  bool has_keys(uint64_t timeline) const;          // A backup shows a v3 or v2 write.
  bool has_broken_item(uint64_t timeline) const;
  bool never_had_keys(uint64_t timeline) const;  // It was created empty, and no backup shows or may hide a write.
  bool is_empty(uint64_t timeline) const;        // The same, and it has no users.
  // Returns whether an unconfirmed item has older data than one that was saved before it.
  bool is_outdated(const Item& item) const;

  // ---- the times of a timeline

  int64_t began_ms(uint64_t timeline) const;
  int64_t confirmed_ms(uint64_t timeline) const;  // when it was last known to be a primary's
  bool was_demoted(uint64_t timeline) const;      // and has not been confirmed since
  // By the store's clock: when the timeline first appeared there, or INT64_MAX, and its last confirmed item, or 0.
  int64_t first_stored_at(uint64_t timeline) const;
  int64_t last_stored_at(uint64_t timeline) const;

 private:
  struct Timeline {
    Ancestry ancestry;
    bool recorded = false;
    int64_t stored_at = 0;
  };
  template <typename Predicate>
  bool any_item(uint64_t timeline, const Predicate& predicate) const;
  int64_t record_stored_at(uint64_t timeline) const;

  int64_t now_ms_;
  std::vector<Item> items_;
  std::map<uint64_t, Timeline> timelines_;
};

}  // namespace fairlead::history
