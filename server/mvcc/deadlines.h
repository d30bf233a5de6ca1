// A priority queue of deadlines that can all be restarted in constant time, as a new leader does with leases.
//
// Each entry has a deadline and a duration. A restart sets every deadline to the time of the restart plus the duration.
// Entries are the nodes of a binary tree and never move. A node stores the earliest deadline and the shortest duration
// in its subtree. restart() only begins a new epoch; the deadlines in nodes of older epochs are computed on demand.
//
// Memory: 64 bytes per entry. Erased entries are reused, not freed.
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <limits>

namespace fairlead::mvcc {

class Deadlines {
 public:
  static constexpr int64_t kNever = std::numeric_limits<int64_t>::max();
  using Handle = uint32_t;  // 0 means no entry

  struct Entry {
    int64_t ms = kNever;  // a deadline, except in Node::shortest, where it is a duration
    int64_t id = 0;
    auto operator<=>(const Entry&) const = default;
  };

  // Adds an entry if `handle` is 0. Erases it if both times are kNever. O(log n).
  void set(Handle& handle, int64_t id, int64_t deadline_ms, int64_t duration_ms);
  void erase(Handle& handle) { set(handle, 0, kNever, kNever); }
  void restart(int64_t now_ms);

  int64_t deadline_ms(Handle handle) const;
  Entry first() const { return earliest(1); }                // ties are broken by ID
  uint64_t updates_total() const { return updates_total_; }  // number of tree node updates

 private:
  struct Node {
    Entry entry;
    int64_t duration_ms = kNever;
    uint64_t epoch = 0;  // when entry.ms and `earliest` were last updated; never above the parent's epoch
    Entry earliest;
    Entry shortest;
  };
  Handle allocate();
  bool update(size_t at);  // recomputes a node; returns false if its ancestors are not affected
  Entry earliest(size_t at) const;
  Entry shortest(size_t at) const { return at <= nodes_.size() ? nodes_[at - 1].shortest : Entry{}; }
  int64_t after_restart(int64_t ms) const { return ms == kNever ? kNever : restart_ms_ + ms; }

  std::deque<Node> nodes_;  // counted from 1: the children of n are 2n and 2n + 1
  std::deque<Handle> free_;
  uint64_t epoch_ = 1;
  int64_t restart_ms_ = 0;
  uint64_t updates_total_ = 0;
};

}  // namespace fairlead::mvcc
