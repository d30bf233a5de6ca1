#include "server/mvcc/compaction_walk.h"

#include <bit>

namespace fairlead::mvcc {

void CompactionWalk::mark(SlotId id) {
  if (id / 64 >= marks_.size()) marks_.resize(id / 64 + 1);
  marks_[id / 64] |= uint64_t{1} << id % 64;
}

void CompactionWalk::find_keys(int64_t target, size_t keys) {
  if (!walking()) {
    target_ = target;
    next_word_ = 0;
    found_all_ = false;
  }
  if (found_all_) return;
  for (size_t words = 0; next_word_ < marks_.size() && queue_.size() < keys && words / 64 < keys;
       ++next_word_, ++words) {
    for (uint64_t bits = marks_[next_word_]; bits != 0; bits &= bits - 1)
      queue_.push_back(static_cast<SlotId>(next_word_ * 64 + std::countr_zero(bits)));
  }
  found_all_ = next_word_ == marks_.size();
  end_if_done();
}

void CompactionWalk::finish_key(bool keep_mark) {
  if (!keep_mark) marks_[queue_.front() / 64] &= ~(uint64_t{1} << queue_.front() % 64);
  queue_.pop_front();
  end_if_done();
}

void CompactionWalk::end_if_done() {
  if (found_all_ && queue_.empty()) compacted_to_ = target_;
}

}  // namespace fairlead::mvcc
