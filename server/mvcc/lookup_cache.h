// A hash table from key to slot in front of the tree, so that reads and updates of one key need no tree search.
//
// It is only a cache. Every hit is checked against the slot's key, so entries need no invalidation and growth needs no
// rehashing. A full bucket drops its oldest entry, so colliding keys only cost a tree search. It is not thread-safe.
#pragma once

#include <array>
#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "server/mvcc/chunks.h"
#include "server/mvcc/pools.h"
#include "server/mvcc/slots.h"

namespace fairlead::mvcc {

class LookupCache {
 public:
  explicit LookupCache(const SlotTable* slots) : slots_(slots) {}

  // Returns kNoSlot if the key is not cached. With `records`, the key's newest record starts loading meanwhile.
  SlotId find(std::string_view key, const Chunks* records = nullptr) const;
  // Loads what find() and an update need for these keys into the processor's cache, so that the cache misses overlap.
  void prefetch(std::span<const std::string_view> keys, const HistoryPool& history) const;
  void add(std::string_view key, SlotId id);
  // After a start or growth, adds the next few keys in slot order, which is far cheaper than a tree search for each.
  void refill_some();

  // The size that lookups can grow it to: 6 to 7.5 bytes per key. It never shrinks.
  static size_t bytes_for(size_t keys);
  size_t bytes_max() const;

 private:
  // Newest first. An entry is the slot ID XOR half of the hash, so the bits that IDs do not need act as a fingerprint.
  using Bucket = std::array<uint32_t, kCacheLineBytes / sizeof(uint32_t)>;
  static constexpr size_t kPageBuckets = 256;
  using Page = std::array<Bucket, kPageBuckets>;
  Bucket& bucket(uint64_t hash) const;
  void insert(uint64_t hash, SlotId id);

  const SlotTable* slots_;
  Arena arena_;
  std::vector<Page*> pages_;
  SlotId refill_end_ = 0;  // lower IDs have not been added since the last growth
};

}  // namespace fairlead::mvcc
