// Allocators for the small objects of the index. They add no header to an object, and are not thread-safe.
#pragma once

#include <algorithm>
#include <cstdint>
#include <cstring>
#include <memory>
#include <set>
#include <utility>
#include <vector>

#include "base/check.h"

namespace fairlead::mvcc {

constexpr size_t kCacheLineBytes = 64;

// Memory that is freed only by the destructor. A large arena grows by 2 MiB, so that it can be backed by huge pages.
class Arena {
 public:
  // The result is uninitialized, and aligned to a cache line.
  void* allocate(size_t bytes) {
    while (std::align(kCacheLineBytes, bytes, next_, left_) == nullptr) {
      left_ = std::max(bytes + kCacheLineBytes, total_ < kSlabBytes / 2 ? 0 : kSlabBytes);
      next_ = slabs_.emplace_back(::operator new(left_)).get();
      total_ += left_;
    }
    left_ -= bytes;
    return std::exchange(next_, static_cast<char*>(next_) + bytes);
  }

 private:
  static constexpr size_t kSlabBytes = 2 << 20;
  struct Free {
    void operator()(void* slab) const { ::operator delete(slab); }
  };
  std::vector<std::unique_ptr<void, Free>> slabs_;
  void* next_ = nullptr;
  size_t left_ = 0, total_ = 0;
};

// Arrays of a trivial type, with 32-bit IDs. They never move. A block holds arrays of one length, and is freed with the
// last of them.
template <typename Unit>
class ArrayPool {
 public:
  // Resolves IDs. Another thread may use a copy for the arrays that stay allocated.
  class Directory {
   public:
    Unit* at(uint32_t id) const { return blocks_[id >> kOffsetBits] + (id & kOffsetMask); }

   private:
    friend class ArrayPool;
    std::vector<Unit*> blocks_;
  };

  uint32_t allocate(uint32_t units);
  void release(uint32_t id, uint32_t units);
  Unit* at(uint32_t id) const { return directory_.at(id); }
  const Directory& directory() const { return directory_; }
  size_t bytes() const { return touched_ * sizeof(Unit); }  // includes released arrays in blocks that are still in use

 private:
  static constexpr uint32_t kOffsetBits = 14;
  static constexpr uint32_t kBlockUnits = 1U << kOffsetBits;  // a larger array has a block of its own size
  static constexpr uint32_t kOffsetMask = kBlockUnits - 1;
  static constexpr uint32_t kNoArray = UINT32_MAX;
  struct Block {
    std::unique_ptr<Unit[]> units;
    uint32_t size = 0;
    uint32_t touched = 0;      // units that were ever allocated
    uint32_t used = 0;         // units that are allocated now
    uint32_t free = kNoArray;  // offset of a released array, whose first four bytes link to the next
  };
  uint32_t new_block(uint32_t units);

  Directory directory_;
  std::vector<Block> blocks_;
  std::vector<uint32_t> free_blocks_;
  std::set<std::pair<uint32_t, uint32_t>> not_full_;  // array length, block
  size_t touched_ = 0;
};

template <typename Unit>
uint32_t ArrayPool<Unit>::new_block(uint32_t units) {
  if (free_blocks_.empty()) {
    CHECK(blocks_.size() < (1U << (32 - kOffsetBits)), "too many keys or revisions for the index");
    free_blocks_.push_back(static_cast<uint32_t>(blocks_.size()));
    blocks_.emplace_back();
    directory_.blocks_.emplace_back();
  }
  const uint32_t index = free_blocks_.back();
  free_blocks_.pop_back();
  blocks_[index] = {std::make_unique_for_overwrite<Unit[]>(units), units};
  directory_.blocks_[index] = blocks_[index].units.get();
  return index;
}

template <typename Unit>
uint32_t ArrayPool<Unit>::allocate(uint32_t units) {
  auto it = not_full_.lower_bound({units, 0});
  if (it == not_full_.end() || it->first != units)
    it = not_full_.emplace_hint(it, units, new_block(std::max(1U, kBlockUnits / units) * units));
  const uint32_t index = it->second;
  Block& block = blocks_[index];
  uint32_t offset = block.free;
  if (offset != kNoArray) {
    std::memcpy(&block.free, &block.units[offset], sizeof(block.free));
    if (block.free != kNoArray) __builtin_prefetch(&block.units[block.free]);
  } else {
    offset = block.touched;
    block.touched += units;
    touched_ += units;
  }
  block.used += units;
  if (block.used == block.size) not_full_.erase(it);
  return index << kOffsetBits | offset;
}

template <typename Unit>
void ArrayPool<Unit>::release(uint32_t id, uint32_t units) {
  constexpr uint32_t kKeptUnitsMax = kBlockUnits / 16;  // else a single key could allocate a block with each put
  const uint32_t index = id >> kOffsetBits;
  Block& block = blocks_[index];
  if (block.used == block.size) not_full_.emplace(units, index);
  block.used -= units;
  std::memcpy(at(id), &block.free, sizeof(block.free));
  block.free = id & kOffsetMask;
  if (block.used > 0 || block.touched <= kKeptUnitsMax) return;
  not_full_.erase({units, index});
  touched_ -= block.touched;
  block = {};
  free_blocks_.push_back(index);
}

}  // namespace fairlead::mvcc
