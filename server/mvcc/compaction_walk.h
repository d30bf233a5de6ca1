// How far a compaction has got: which keys are next.
//
// Only compaction frees slots, so the ids in the queue stay valid between slices.
#pragma once

#include <deque>
#include <string>

#include "server/mvcc/tree.h"

namespace fairlead::mvcc {

class CompactionWalk {
 public:
  explicit CompactionWalk(int64_t compacted_to = -1) : compacted_to_(compacted_to), target_(compacted_to) {}

  bool pending(int64_t target) const { return walking() || target > compacted_to_; }
  // Looks at about `keys` more keys, unless as many are queued. A walk that has begun keeps its own target.
  void find_keys(const KeyTree& tree, const SlotTable& slots, int64_t target, size_t keys);
  int64_t target() const { return target_; }

  SlotId current() const { return queue_.empty() ? kNoSlot : queue_.front(); }
  void finish_key();

 private:
  bool walking() const { return target_ > compacted_to_; }
  void end_if_done();

  int64_t compacted_to_;  // every key has been brought to this
  int64_t target_;
  std::string next_key_;
  bool found_all_ = false;
  std::deque<SlotId> queue_;
};

}  // namespace fairlead::mvcc
