// Creates a snapshot file from the data directory of a stopped member, to recover from a loss of quorum. The entire log
// is applied, because without a quorum it is unknown which entries were committed. The directory is not modified
// (overlay.h), and stays locked while this object exists so that the member cannot start.
//
// Use it on the thread that runs the event loop. It needs as much memory as the member, plus the size of the log after
// the last checkpoint. Corruption fails with kDataLoss, including the file and offset. An unusable directory fails with
// kFailedPrecondition and a suggested fix.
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

// Checks that `dir` is a member's data directory. Writes nothing, not even LOCK.
Status check_survivor(io::Disk& disk, const std::string& dir);

class Survivor {
 public:
  // Blocks. If `wal_dir` is empty, the log is in the data directory.
  static Result<std::unique_ptr<Survivor>> open(const io::World& world, const std::string& dir,
                                                const std::string& wal_dir = {});
  ~Survivor();

  // Applies the log. Call it first and only once, and run the loop until `done`, which may run inside the call.
  void replay(std::function<void(Status)> done);
  // Writing the snapshot blocks until the file and its trailing checksum are synced.
  using OnWrite = std::function<void(uint64_t done, uint64_t total)>;
  Status write(io::File& file, const OnWrite& on_write = {});

  // A summary of the data after replay(). Computing it blocks, because the hash covers every record.
  struct Content {
    uint64_t keys = 0;   // excluding deleted keys
    uint32_t hash = 0;   // HashKV at the newest revision
    uint64_t bytes = 0;  // the size that counts against the quota
    bool auth_enabled = false;
  };
  Result<Content> content();

  int64_t revision() const {
    const state::Replication::Standby& standby = state_.replication().standby;
    return standby.seeding ? standby.complete_revision : state_.keyspace().revision();
  }
  const mvcc::SideTable& metadata_records() const { return state_.keyspace().side(); }  // non-key data, such as leases
  // Valid after replay(). If several members survive, choose the one with the highest last_term(), breaking ties by
  // last_index(). Its log has every entry that any of the survivors recorded as committed.
  Index last_index() const { return state_.applied(); }
  Term last_term() const { return state_.applied_term(); }
  const std::string& storage_version() const { return storage_version_; }  // valid after writing the snapshot
  // Returns whether the directory is stale, meaning that peers have seen a later state of this member.
  bool is_older_copy() const { return older_copy_; }
  // Returns whether a CORRUPT alarm names this member or the whole cluster. Valid after replay().
  bool has_corrupt_alarm() const;

 private:
  explicit Survivor(const io::World& world);
  class NullLogger;
  Status load(const std::string& dir, const std::string& wal_dir);
  void apply_entries();
  void fetch_missing();  // Reads the values that the next entry needs from disk.
  void pin();            // Takes the point-in-time view of the store that the snapshot is written from.

  std::unique_ptr<NullLogger> null_logger_;
  storage::Overlay overlay_;  // keeps writes from reaching the directory
  io::World world_;           // event loop, network, disk and logger
  std::unique_ptr<storage::Store> store_;
  std::unique_ptr<storage::Log> log_;
  state::State state_;
  std::deque<raft::Entry> entries_;  // not applied yet
  mvcc::ColdRecords cold_;           // the values that fetch_missing() has read
  state::Effects effects_;
  bool older_copy_ = false;
  std::function<void(Status)> done_;
  std::optional<storage::PinnedState> pinned_;
  std::string storage_version_;
};

}  // namespace fairlead::import
