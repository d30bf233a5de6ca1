// The open streams of an HTTP/2 connection, by ID. Internal to server/net.
//
// IDs only increase, so a sorted vector needs no allocation for a stream. A closed stream leaves a gap, and the gaps are
// removed once they are the majority.
#pragma once

#include <algorithm>
#include <cstdint>
#include <vector>

namespace fairlead::net {

class H2Stream;

class StreamTable {
 public:
  void add(uint32_t id, H2Stream& stream) {  // `id` must be higher than that of every open stream.
    entries_.push_back({id, &stream});
    ++size_;
  }
  H2Stream* find(uint32_t id) {
    const auto entry = lower_bound(id);
    return entry != entries_.end() && entry->id == id ? entry->stream : nullptr;
  }
  void remove(uint32_t id) {  // The stream must be open.
    constexpr size_t kSlack = 32, kKeptCapacityMax = 256;
    lower_bound(id)->stream = nullptr;
    --size_;
    while (!entries_.empty() && entries_.back().stream == nullptr) entries_.pop_back();
    if (entries_.size() > 2 * size_ + kSlack) std::erase_if(entries_, [](const Entry& e) { return !e.stream; });
    if (entries_.capacity() > 8 * entries_.size() + kKeptCapacityMax) entries_.shrink_to_fit();
  }
  H2Stream* newest() const { return entries_.empty() ? nullptr : entries_.back().stream; }
  size_t size() const { return size_; }
  template <typename Predicate>
  bool all_of(const Predicate& holds) const {
    return std::ranges::all_of(entries_, [&](const Entry& entry) { return !entry.stream || holds(*entry.stream); });
  }

 private:
  struct Entry {
    uint32_t id = 0;
    H2Stream* stream = nullptr;  // null for a gap; the last entry is never one
  };

  std::vector<Entry>::iterator lower_bound(uint32_t id) {
    if (!entries_.empty() && entries_.back().id == id) return entries_.end() - 1;
    return std::ranges::lower_bound(entries_, id, {}, &Entry::id);
  }

  std::vector<Entry> entries_;
  size_t size_ = 0;
};

}  // namespace fairlead::net
