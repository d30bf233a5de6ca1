// Selects a point in an archive, and reads the keys and metadata as of that point.
#pragma once

#include "ctl/backup/format/catalog.h"

namespace fairlead::archive {

// Without a time or a revision, this is the latest point.
struct Goal {
  std::optional<int64_t> time_ms = {}, revision = {};
  uint64_t timeline = 0;
  bool skip_damaged = false;  // The latest point may be the last one before a damaged file.
  bool verify = false;        // A damaged merged file is an error even if its parts are intact.

  bool is_latest() const { return !time_ms && !revision; }
};

struct Point {
  int64_t revision = 0;
  int64_t compact_revision = -1;
  // The last consistent point, which the metadata belongs to.
  int64_t metadata_revision = 0;
  int64_t time_ms = 0;
  Status damage = {};  // what Goal::skip_damaged has skipped
};

// The combined metadata changes of several batches.
struct Metadata {
  Status add(const state::Batch& batch);
  std::string encode() const;

  uint64_t replaced_kinds = 0;
  std::map<std::pair<mvcc::SideKind, std::string>, std::optional<std::string>> records = {};
};

using KeyVisitor = std::function<Status(const mvcc::KeyRecord&)>;

// Errors name the recoverable windows, or the last point before a damaged file.
class Replay {
 public:
  static Result<Replay> open(Catalog& catalog, const std::vector<Generation>& all, const Goal& goal,
                             std::optional<backup::Key> key);

  const Generation& generation() const { return generation_; }
  const Goal& goal() const { return goal_; }
  // Visits every version from the base backup to the goal, including those that were compacted by then.
  Result<Point> read(const KeyVisitor& visit, Metadata* metadata = nullptr) const;

  // What a member needs. Its size depends on the number of keys, and not on the length of the archive.
  struct State {
    Point point;
    Metadata metadata;
    std::vector<mvcc::Position> survivors;  // the sorted versions before `pruned_to` that a compaction keeps
    int64_t pruned_to = 0;
  };
  Result<State> verify() const;
  Status read_history(const State& state, const KeyVisitor& visit) const;

 private:
  Replay(Catalog& catalog, Generation generation, const Goal& goal, std::optional<backup::Key> key)
      : catalog_(&catalog), generation_(std::move(generation)), goal_(goal), key_(std::move(key)) {}

  Status scan(uint64_t first, const KeyVisitor& visit, Metadata* metadata, Point& point) const;
  Result<State> verify(int64_t pruned_to) const;

  Catalog* catalog_;
  Generation generation_;
  Goal goal_;
  std::optional<backup::Key> key_;
  size_t goal_file_ = 0;  // the index of the last file to read
};

}  // namespace fairlead::archive
