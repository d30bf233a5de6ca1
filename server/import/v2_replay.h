// etcd's v2 store, rebuilt as etcd does at its start: from a .snap file and the entries of the log behind it. Requests
// of clients go through our own tree, which gives them the same effect and the same indexes.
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
  // Begins at the newest readable file of `snap_dir` that is not behind the entry `entry_max`, else with an empty store.
  // `by_3_5`: etcd 3.5 or later was the last to apply this log. If false, the cluster's version tells.
  static Result<V2Replay> open(const io::World& world, const std::string& snap_dir, uint64_t entry_max, bool by_3_5);

  struct Step {
    std::string command;  // v2::encode_command of what the entry did to the tree; empty: nothing
    bool exact = true;    // false: the entry did more to the store than `command` does
  };
  // In order. An entry that the .snap file covers does nothing.
  Step apply(const WalEntry& entry);
  void expect(uint64_t entry_index);  // the log should have come so far

  const V2Store& store() const { return store_; }
  bool is_complete() const { return gap_.is_ok(); }  // no entry was missing
  const Status& gap() const { return gap_; }         // names the first that was
  // Why the tree may differ from etcd's. OK also where nothing suggests that clients have used the store.
  Status doubt() const;
  // With the index brought up to etcd's.
  Result<V2Records*> records();

 private:
  Step apply_request(const WalEntry& entry);
  Step write(const WalEntry& entry, const V2Request& request, const state::v2::Command& command);
  bool is_only_spelling(std::string_view path);
  void note_unknown(const WalEntry& entry, const std::string& what);
  Step run(const state::v2::Command& command);
  bool fails_in_etcd(const state::v2::Command& command) const;

  V2Store store_;
  int64_t now_ = 0;
  bool by_3_5_ = false;
  Status damage_;  // of a newer .snap file
  Status gap_;
  Status unknown_;  // the first entry whose effect is not known
  // The bytes that the log has where our tree has U+FFFD.
  std::map<uint64_t, std::string> raw_values_;  // by modified index
  std::map<size_t, std::string> raw_names_;     // the last name of a path, by the hash of our path
};

}  // namespace fairlead::import
