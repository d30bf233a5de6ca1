// Keeps the most recent events of the v2 tree for waitIndex, one metadata record each. Every change is one event with
// the next index, so the history also determines the tree's current index.
//
// Bounds: kHistoryEventsMax and kHistoryBytesMax. The newest event always stays.
#pragma once

#include <cstdint>
#include <deque>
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
  Status load(const mvcc::SideTable& records);
  // `record` is the event with the next index. `records` holds all metadata records; `position` orders writes to it.
  void add(mvcc::SideTable& records, std::string_view record, mvcc::SidePosition position);

  uint64_t index() const { return index_; }
  // A waitIndex below this has been cleared.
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
