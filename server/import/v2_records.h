// The records of a v2 tree and its history on their way into a data directory. All of them are in memory, as they will
// be in the member.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string_view>

#include "base/status.h"
#include "server/mvcc/keyspace.h"
#include "server/state/v2_tree.h"

namespace fairlead::import {

constexpr uint64_t kV2IndexMax = uint64_t{1} << 62;  // of an import: the index must not wrap around later

constexpr bool is_v2_record(mvcc::SideKind kind) {
  return kind == mvcc::SideKind::kV2Node || kind == mvcc::SideKind::kV2Event;
}

class V2Records {
 public:
  V2Records();
  static Result<V2Records> copy_of(const mvcc::SideTable& table);

  // These change records only. check() must follow before tree() or apply(). Of two records with one id the later counts.
  void add(mvcc::SideKind kind, std::string_view id, std::string_view payload);
  void add_silent_event(
      uint64_t index);                   // one that no watcher sees, for a write to a part of etcd's store that we lack
  void restart_history(uint64_t index);  // no events, and this index
  void drop_users();                     // and roles, and the auth setting
  Status check();                        // kDataLoss unless they are a tree. Walks all of it

  const state::v2::Tree& tree() const { return tree_; }
  void apply(const state::v2::Command& command, state::v2::Outcome& out);
  Status skip_to(uint64_t index);  // by silent events

  const mvcc::SideTable& table() const { return keyspace_->side(); }
  bool empty() const { return table().size() == 0; }

 private:
  void erase(mvcc::SideKind kind, std::string_view prefix);

  std::unique_ptr<mvcc::Keyspace> keyspace_;  // keeps its address for the tree
  state::v2::Tree tree_;
  uint64_t writes_ = 0;  // stands in for the index of the log: a table wants rising positions
};

// Nodes first, then events, until `f` fails.
Status for_each_v2_record(
    const mvcc::SideTable& table,
    const std::function<Status(mvcc::SideKind, std::string_view id, std::string_view payload)>& f);

}  // namespace fairlead::import
