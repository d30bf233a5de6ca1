// Keeps the latest events of the etcd v2 store (the "tree") for watches with waitIndex. They live in mvcc::SideTable,
// which persists all state other than v3 keys. Each change is one event, so the newest gives the tree's current index.
//
// Bounds: kHistoryEventsMax and kHistoryBytesMax. The newest event always stays.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string_view>

#include "base/status.h"
#include "server/mvcc/side.h"
#include "server/state/v2_record.h"

namespace fairlead::state::v2 {

constexpr size_t kHistoryEventsMax = 1000;  // as in etcd
constexpr size_t kHistoryBytesMax = 32 << 20;
// The index of an empty tree. Clients treat index 0 as "from now on", and would miss the first event.
constexpr uint64_t kFirstIndex = 1;

class History {
 public:
  using Records = std::map<std::string_view, std::string_view>;  // payloads by ID
  static Records records_of(const mvcc::SideTable& table);
  Status load(const Records& records);
  // Stores `record`, the next encoded event. `position` identifies the write by the index of its Raft entry and its
  // sequence number within that entry.
  void add(mvcc::SideTable& records, std::string_view record, mvcc::SidePosition position);

  uint64_t index() const { return index_; }
  // Returns the lowest waitIndex that can be served. Older events have been discarded.
  uint64_t start_index() const;
  size_t size() const { return sizes_.size(); }
  size_t bytes() const { return bytes_; }

  // Returns the first event at or after `from` that matches a watcher of `path`.
  static std::optional<Event> find(const mvcc::SideTable& records, std::string_view path, bool recursive,
                                   uint64_t from);

 private:
  uint64_t oldest() const { return index_ + 1 - sizes_.size(); }

  uint64_t index_ = kFirstIndex;
  std::deque<size_t> sizes_;  // record sizes, oldest first
  size_t bytes_ = 0;
};

}  // namespace fairlead::state::v2
