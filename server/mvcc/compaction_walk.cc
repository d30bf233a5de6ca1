#include "server/mvcc/compaction_walk.h"

namespace fairlead::mvcc {

void CompactionWalk::find_keys(const KeyTree& tree, const SlotTable& slots, int64_t target, size_t keys) {
  if (!walking()) {
    target_ = target;
    next_key_.clear();
    found_all_ = false;
  }
  if (found_all_ || queue_.size() >= keys) return;
  size_t visited = 0;
  found_all_ = tree.walk(
      next_key_, nullptr,
      // Skip keys that have not changed since the previous compaction.
      [&](uint32_t, int64_t newest) { return newest < compacted_to_; },
      [&](const KeyTree::Leaf& leaf, uint32_t begin, uint32_t end, int64_t newest) {
        if (newest >= compacted_to_) {
          for (uint32_t i = begin; i < end; ++i) {
            const Slot& slot = slots[leaf.id(i)];
            if (slot.history_count > 0 || slot.tombstone()) queue_.push_back(leaf.id(i));
          }
          visited += end - begin;
        }
        if (visited < keys) return true;
        next_key_ = slots.key(leaf.id(end - 1));
        next_key_.push_back('\0');
        return false;
      });
  end_if_done();
}

void CompactionWalk::finish_key() {
  queue_.pop_front();
  end_if_done();
}

void CompactionWalk::end_if_done() {
  if (found_all_ && queue_.empty()) compacted_to_ = target_;
}

}  // namespace fairlead::mvcc
