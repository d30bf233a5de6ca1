#include "server/mvcc/lookup_cache.h"

#include <algorithm>
#include <bit>
#include <functional>
#include <new>

namespace fairlead::mvcc {

LookupCache::Bucket& LookupCache::bucket(uint64_t hash) const {
  const uint64_t index = (hash >> 32) * (pages_.size() * kPageBuckets) >> 32;
  return (*pages_[index / kPageBuckets])[index % kPageBuckets];
}

SlotId LookupCache::find(std::string_view key) const {
  if (pages_.empty() || key.empty()) return kNoSlot;  // free slots have the empty key
  const uint64_t hash = std::hash<std::string_view>()(key);
  for (const uint32_t entry : bucket(hash)) {
    const SlotId id = entry ^ static_cast<uint32_t>(hash);
    if (id >= slots_->end()) continue;
    slots_->prefetch(id);
    if (slots_->key(id).compare(key) == 0) return id;
  }
  return kNoSlot;
}

void LookupCache::add(std::string_view key, SlotId id) {
  if (pages_.size() * sizeof(Page) < bytes_for(slots_->used()))
    pages_.push_back(new (arena_.allocate(sizeof(Page))) Page{});
  const uint64_t hash = std::hash<std::string_view>()(key);
  Bucket& entries = bucket(hash);
  std::copy_backward(entries.begin(), entries.end() - 1, entries.end());
  entries[0] = id ^ static_cast<uint32_t>(hash);
}

// Growth loses the entries, so the size is rounded up to four steps per doubling.
size_t LookupCache::bytes_for(size_t keys) {
  constexpr size_t kBytesPerKey = 6;
  const size_t bytes = keys * kBytesPerKey, step = std::max(sizeof(Page), std::bit_floor(bytes) / 4);
  return (bytes + step - 1) & ~(step - 1);
}

size_t LookupCache::bytes_max() const { return std::max(pages_.size() * sizeof(Page), bytes_for(slots_->used())); }

}  // namespace fairlead::mvcc
