// What a member that is stopped has on its disk, as a snapshot file: for a cluster whose majority is lost. Its whole
// log counts, as no quorum is there to say which of it was committed. The directory stays as it is (overlay.h); its
// lock is held as long as this lives, so that the member cannot start meanwhile.
//
// Threads: one, which runs the loop too. Memory: that of a member with these keys, and once more what its log holds
// behind the last checkpoint. Errors: kDataLoss for damage, with file and offset; kFailedPrecondition for a directory
// of which nothing can be saved, with what to do.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "base/status.h"
#include "server/io/io.h"
#include "server/node/node.h"
#include "server/node/public_snapshot.h"
#include "server/storage/overlay.h"

namespace fairlead::import {

// Why this is no member's data directory. Writes nothing, not even LOCK.
Status check_survivor(io::Disk& disk, const std::string& dir);

class Survivor {
 public:
  // Blocking. wal_dir: where the member has its log; empty: in its data directory.
  static Result<std::unique_ptr<Survivor>> open(const io::World& world, const std::string& dir,
                                                const std::string& wal_dir = {});
  ~Survivor();

  // Once, and first: applies the log. The caller runs the loop until `done`.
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

  int64_t revision() const { return node_->keyspace().revision(); }
  // Of several survivors, the one whose log ends with the highest term, then index, has all that the others know to be
  // acknowledged.
  Index last_index() const { return node_->raft().last_index(); }
  Term last_term() const { return node_->raft().log().last_term(); }
  const std::string& storage_version() const { return storage_version_; }  // once it is written
  // Others once knew a later state of this directory: it is an older copy of it.
  bool is_older_copy() const { return node_->start_guard().in_doubt(); }

 private:
  explicit Survivor(const io::World& world);
  class Silence;

  std::unique_ptr<Silence> silence_;
  storage::Overlay overlay_;
  io::World world_;
  std::unique_ptr<node::Node> node_;
  std::function<void(Status)> done_;
  std::optional<node::PinnedState> pinned_;
  std::string storage_version_;
};

}  // namespace fairlead::import
