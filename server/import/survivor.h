// What a member that is stopped has on its disk, as a snapshot file: for a cluster whose majority is lost. Its whole
// log counts, as no quorum is there to say which of it was committed. The directory stays as it is (overlay.h); its
// lock is held as long as this lives, so that the member cannot start meanwhile.
//
// Threads: one, which runs the loop too. Memory: that of a member with these keys, and once more what its log holds
// behind the last checkpoint. Errors: kDataLoss for damage, with file and offset; kFailedPrecondition for a directory
// of which nothing can be saved, with what to do.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "base/status.h"
#include "server/io/io.h"
#include "server/state/state.h"
#include "server/storage/overlay.h"
#include "server/storage/pin_reader.h"

namespace fairlead::import {

// Why this is no member's data directory. Writes nothing, not even LOCK.
Status check_survivor(io::Disk& disk, const std::string& dir);

class Survivor {
 public:
  // Blocking. wal_dir: where the member has its log; empty: in its data directory.
  static Result<std::unique_ptr<Survivor>> open(const io::World& world, const std::string& dir,
                                                const std::string& wal_dir = {});
  ~Survivor();

  // Once, and first: applies the log. The caller runs the loop until `done`, which may also run inside the call.
  void replay(std::function<void(Status)> done);
  // Blocking. The snapshot with its checksum behind it; durable when it returns.
  using OnWrite = std::function<void(uint64_t done, uint64_t total)>;
  Status write(io::File& file, const OnWrite& on_write = {});

  // Blocking, after replay(): what the member would answer. Every record is read for the hash.
  struct Content {
    uint64_t keys = 0;   // live
    uint32_t hash = 0;   // HashKV at the newest revision
    uint64_t bytes = 0;  // that count against the quota
    bool auth_enabled = false;
  };
  Result<Content> content();

  int64_t revision() const { return state_.keyspace().revision(); }
  const mvcc::SideTable& metadata_records() const { return state_.keyspace().side(); }
  // Of several survivors, the one whose log ends with the highest term, then index, has all that the others know to be
  // acknowledged. After replay().
  Index last_index() const { return state_.applied(); }
  Term last_term() const { return state_.applied_term(); }
  const std::string& storage_version() const { return storage_version_; }  // once it is written
  // Others once knew a later state of this directory: it is an older copy of it.
  bool is_older_copy() const { return older_copy_; }

 private:
  explicit Survivor(const io::World& world);
  class Silence;
  Status load(const std::string& dir, const std::string& wal_dir);
  void apply_entries();
  void fetch_missing();
  void pin();

  std::unique_ptr<Silence> silence_;
  storage::Overlay overlay_;
  io::World world_;
  std::unique_ptr<storage::Store> store_;
  std::unique_ptr<storage::Log> log_;
  state::State state_;
  std::deque<raft::Entry> entries_;  // not applied yet
  mvcc::ColdRecords cold_;
  state::Effects effects_;
  bool older_copy_ = false;
  std::function<void(Status)> done_;
  std::optional<storage::PinnedState> pinned_;
  std::string storage_version_;
};

}  // namespace fairlead::import
