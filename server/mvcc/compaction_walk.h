// Tracks the progress of an incremental compaction and queues the keys to compact next.
//
// A slot is a key's entry in the in-memory index. Only compaction frees slots, so queued IDs stay valid between steps.
#pragma once

#include <deque>
#include <string>

#include "server/mvcc/tree.h"

namespace fairlead::mvcc {

class CompactionWalk {
 public:
  explicit CompactionWalk(int64_t compacted_to = -1) : compacted_to_(compacted_to), target_(compacted_to) {}

  bool pending(int64_t target) const { return walking() || target > compacted_to_; }
  // Scans about `keys` more keys and queues those that need compaction. Does nothing if the queue already has that
  // many. `target` is the revision to compact to, and is ignored if a scan is already in progress.
  void find_keys(const KeyTree& tree, const SlotTable& slots, int64_t target, size_t keys);
  int64_t target() const { return target_; }  // the compact revision of the current scan

  SlotId current() const { return queue_.empty() ? kNoSlot : queue_.front(); }
  void finish_key();  // removes current() from the queue

 private:
  bool walking() const { return target_ > compacted_to_; }
  void end_if_done();

  int64_t compacted_to_;  // all keys are compacted up to this revision
  int64_t target_;
  std::string next_key_;
  bool found_all_ = false;  // the scan has reached the last key
  std::deque<SlotId> queue_;
};

}  // namespace fairlead::mvcc
