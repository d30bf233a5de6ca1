// Holds etcd's v2 store in memory while it is imported: one record per key or directory, and one per watch event.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string_view>

#include "base/status.h"
#include "server/mvcc/keyspace.h"
#include "server/state/v2_tree.h"

namespace fairlead::import {

constexpr uint64_t kV2IndexMax = uint64_t{1} << 62;  // Leaves headroom, so an imported index never overflows.

constexpr bool is_v2_record(mvcc::SideKind kind) {
  return kind == mvcc::SideKind::kV2Node || kind == mvcc::SideKind::kV2Event;
}

class V2Records {
 public:
  V2Records();
  static Result<V2Records> copy_of(const mvcc::SideTable& table);

  // These change records without validating the tree, so call check() before tree() or apply(). add() overwrites by ID.
  void add(mvcc::SideKind kind, std::string_view id, std::string_view payload);
  void add_silent_event(uint64_t index);  // Records a write to etcd's internal keys, hidden from watchers.
  void restart_history(uint64_t index);   // Drops all events and sets the v2 index (X-Etcd-Index).
  void drop_users();                      // Also drops roles and the auth setting.
  Status check();                         // Walks all records; fails with kDataLoss unless they form a tree.

  const state::v2::Tree& tree() const { return tree_; }
  void apply(const state::v2::Command& command, state::v2::Outcome& out);
  Status skip_to(uint64_t index);  // Advances the v2 index by adding events that watchers do not see.

  // A SideTable stores everything other than v3 keys. SideKind is the type of a record in it.
  const mvcc::SideTable& table() const { return keyspace_->side(); }
  bool empty() const { return table().size() == 0; }

 private:
  void erase(mvcc::SideKind kind, std::string_view prefix);

  std::unique_ptr<mvcc::Keyspace> keyspace_;  // on the heap, because the tree points to it
  state::v2::Tree tree_;
  uint64_t writes_ = 0;  // table() needs an increasing Raft index for each write. This counter stands in for it.
};

// Visits the nodes, then the events, and stops if `f` fails.
Status for_each_v2_record(
    const mvcc::SideTable& table,
    const std::function<Status(mvcc::SideKind, std::string_view id, std::string_view payload)>& f);

}  // namespace fairlead::import
