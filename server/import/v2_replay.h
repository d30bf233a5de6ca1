// Rebuilds etcd's v2 store as etcd does at startup, from a .snap file and the WAL entries after it. Client requests are
// applied to Fairlead's v2 tree, where they have the same effects and indexes.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "base/status.h"
#include "server/import/etcd_wal.h"
#include "server/import/v2_request.h"
#include "server/import/v2_snap.h"
#include "server/io/io.h"

namespace fairlead::import {

class V2Replay {
 public:
  // Starts from the newest readable file in `snap_dir` whose index is at most `entry_max`, or from an empty store.
  // etcd 3.5 rejects some requests that 3.4 accepts. The replay behaves like 3.5 if the cluster version is at least
  // 3.5, or if `by_3_5` says that etcd 3.5 or later was the last to apply this WAL.
  static Result<V2Replay> open(const io::World& world, const std::string& snap_dir, uint64_t entry_max, bool by_3_5);

  struct Step {
    std::string command;  // the entry's effect as an encoded Fairlead v2 command; empty if it had none
    bool exact = true;    // false if the entry changed more than `command` does
  };
  // Call it in log order. Entries that the .snap file covers are ignored.
  Step apply(const WalEntry& entry);
  void expect(uint64_t entry_index);  // Records an error in gap() if the replay has not reached this Raft index.

  const V2Store& store() const { return store_; }
  bool is_complete() const { return gap_.is_ok(); }  // no entry was missing
  const Status& gap() const { return gap_; }         // reports the first missing entry
  // Fails if the rebuilt tree may differ from etcd's and there are signs that clients used the v2 store.
  Status check_exact() const;
  // Returns the tree and its events in Fairlead's storage format, with the v2 index (X-Etcd-Index) advanced to etcd's.
  Result<V2Records*> records();

 private:
  Step apply_request(const WalEntry& entry);
  Step write(const WalEntry& entry, const V2Request& request, const state::v2::Command& command);
  bool is_unambiguous_path(std::string_view path);  // false if it may equal another path once bad UTF-8 is replaced
  void record_unknown_effect(const WalEntry& entry, const std::string& what);
  Step run(const state::v2::Command& command);                  // Applies the command to the tree.
  bool fails_in_etcd(const state::v2::Command& command) const;  // etcd 3.5 rejects prevExist=true on a directory

  V2Store store_;
  int64_t now_ = 0;  // the time of open(), in Unix nanoseconds
  bool by_3_5_ = false;
  Status damage_;  // the error from a newer, unreadable .snap file
  Status gap_;
  Status unknown_;  // the first entry whose effect is not known
  // The tree replaces invalid UTF-8 with U+FFFD. These maps keep the original bytes from the WAL.
  std::map<uint64_t, std::string> raw_values_;  // by modified index
  std::map<size_t, std::string> raw_names_;     // the last path segment, by the hash of the path in the tree
};

}  // namespace fairlead::import
