// Tracks the progress of an incremental compaction and queues the keys to compact next.
//
// A slot is a key's entry in the in-memory index. Only compaction frees slots, so queued IDs stay valid between steps.
#pragma once

#include <deque>
#include <vector>

#include "server/mvcc/slots.h"

namespace fairlead::mvcc {

class CompactionWalk {
 public:
  explicit CompactionWalk(int64_t compacted_to = -1) : compacted_to_(compacted_to), target_(compacted_to) {}

  // Compactions visit only marked keys. Every key with older revisions or a tombstone must be marked.
  void mark(SlotId id);

  bool pending(int64_t target) const { return walking() || target > compacted_to_; }
  // Queues marked keys until the queue has about `keys` of them. `target` is the revision to compact to, and is ignored
  // if a scan is already in progress.
  void find_keys(int64_t target, size_t keys);
  int64_t target() const { return target_; }  // the compact revision of the current scan

  SlotId queued(size_t index) const { return index < queue_.size() ? queue_[index] : kNoSlot; }
  void finish_key(bool keep_mark);  // removes the first key from the queue

 private:
  bool walking() const { return target_ > compacted_to_; }
  void end_if_done();

  int64_t compacted_to_;  // all keys are compacted up to this revision
  int64_t target_;
  std::vector<uint64_t> marks_;  // one bit for each slot
  size_t next_word_ = 0;
  bool found_all_ = false;  // the scan has reached the last key
  std::deque<SlotId> queue_;
};

}  // namespace fairlead::mvcc
