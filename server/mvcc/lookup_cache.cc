#include "server/mvcc/lookup_cache.h"

#include <algorithm>
#include <bit>
#include <functional>
#include <new>
#include <utility>

namespace fairlead::mvcc {

LookupCache::Bucket& LookupCache::bucket(uint64_t hash) const {
  const uint64_t index = (hash >> 32) * (pages_.size() * kPageBuckets) >> 32;
  return (*pages_[index / kPageBuckets])[index % kPageBuckets];
}

SlotId LookupCache::find(std::string_view key, const Chunks* records) const {
  constexpr size_t kRecordHeadBytes = 64;  // covers the record's header, and its offset in the first cache line
  if (pages_.empty() || key.empty()) return kNoSlot;  // free slots have the empty key
  const uint64_t hash = std::hash<std::string_view>()(key);
  for (const uint32_t entry : bucket(hash)) {
    const SlotId id = entry ^ static_cast<uint32_t>(hash);
    if (id >= slots_->end()) continue;
    slots_->prefetch(id);
    const Slot& slot = (*slots_)[id];
    if (records && slot.place) records->prefetch(slot.place, kRecordHeadBytes + key.size() + slot.value_size);
    if (slots_->key(slot).compare(key) == 0) return id;
  }
  return kNoSlot;
}

// Each pass reads what the previous one has requested.
void LookupCache::prefetch(std::span<const std::string_view> keys, const HistoryPool& history) const {
  constexpr size_t kKeysMax = 32;
  if (pages_.empty()) return;
  const size_t count = std::min(keys.size(), kKeysMax);
  std::array<uint64_t, kKeysMax> hashes{};
  for (size_t i = 0; i < count; ++i) {
    hashes[i] = std::hash<std::string_view>()(keys[i]);
    __builtin_prefetch(&bucket(hashes[i]));
  }
  std::array<SlotId, kKeysMax> ids{};
  size_t found = 0;
  for (size_t i = 0; i < count; ++i) {
    for (const uint32_t entry : bucket(hashes[i])) {
      const SlotId id = entry ^ static_cast<uint32_t>(hashes[i]);
      if (id >= slots_->end()) continue;
      slots_->prefetch(ids[found++] = id);
      break;
    }
  }
  for (size_t i = 0; i < found; ++i) {
    const Slot& slot = (*slots_)[ids[i]];
    __builtin_prefetch(slots_->key(slot).prefix.data());
    if (slot.history_count > 0) __builtin_prefetch(history.at(slot.history) + slot.history_count - 1);
  }
}

void LookupCache::insert(uint64_t hash, SlotId id) {
  Bucket& entries = bucket(hash);
  const uint32_t entry = id ^ static_cast<uint32_t>(hash);
  if (std::find(entries.begin(), entries.end(), entry) != entries.end()) return;
  std::copy_backward(entries.begin(), entries.end() - 1, entries.end());
  entries[0] = entry;
}

void LookupCache::add(std::string_view key, SlotId id) {
  if (pages_.size() * sizeof(Page) < bytes_for(slots_->used())) {
    pages_.push_back(new (arena_.allocate(sizeof(Page))) Page{});
    refill_end_ = slots_->end();
  }
  insert(std::hash<std::string_view>()(key), id);
}

void LookupCache::refill_some() {
  constexpr SlotId kBatch = 32;
  if (refill_end_ == 0) return;
  std::array<std::pair<uint64_t, SlotId>, kBatch> batch{};
  size_t count = 0;
  KeyBuffer buffer{};
  for (SlotId left = std::min(kBatch, refill_end_); left > 0; --left) {
    const std::string_view key = slots_->key(--refill_end_).join(buffer);
    if (key.empty() || key.size() >= kLongKeyBytes) continue;  // a free slot, or too slow to hash
    batch[count] = {std::hash<std::string_view>()(key), refill_end_};
    __builtin_prefetch(&bucket(batch[count++].first));
  }
  for (size_t i = 0; i < count; ++i) insert(batch[i].first, batch[i].second);
}

// Growth loses the entries, so the size is rounded up to four steps per doubling.
size_t LookupCache::bytes_for(size_t keys) {
  constexpr size_t kBytesPerKey = 6;
  const size_t bytes = keys * kBytesPerKey, step = std::max(sizeof(Page), std::bit_floor(bytes) / 4);
  return (bytes + step - 1) & ~(step - 1);
}

size_t LookupCache::bytes_max() const { return std::max(pages_.size() * sizeof(Page), bytes_for(slots_->used())); }

}  // namespace fairlead::mvcc
