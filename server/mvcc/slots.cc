#include "server/mvcc/slots.h"

#include <algorithm>
#include <bit>
#include <new>
#include <utility>

namespace fairlead::mvcc {

SlotTable::~SlotTable() {
  for (SlotId id = 0; id < next_; ++id) ::operator delete((*this)[id].key);
}

SlotId SlotTable::allocate(std::string_view key) {
  SlotId id = free_;
  if (id != kNoSlot) {
    free_ = (*this)[id].lease_next;
  } else {
    CHECK(next_ < kNoSlot, "too many keys for the index");
    if (next_ / kBlock == blocks_.size()) blocks_.push_back({std::make_unique<Block>()});
    id = next_++;
  }
  Slot& slot = (*this)[id];
  slot = Slot{};
  auto size = static_cast<uint32_t>(key.size());
  slot.key = static_cast<char*>(::operator new(sizeof(size) + key.size()));
  std::memcpy(slot.key, &size, sizeof(size));
  std::memcpy(slot.key + sizeof(size), key.data(), key.size());
  ++used_;
  key_bytes_ += key.size();
  return id;
}

void SlotTable::free(SlotId id) {
  Slot& slot = (*this)[id];
  key_bytes_ -= slot.key_view().size();
  --used_;
  ::operator delete(slot.key);
  slot = Slot{};
  slot.lease_next = free_;
  free_ = id;
}

uint8_t class_of_size(uint64_t size) {
  if (size < 8) return static_cast<uint8_t>(size);
  int octave = std::bit_width(size) - 4;  // 0 for 8..15
  return static_cast<uint8_t>(8 * (octave + 1) + static_cast<int>(size >> octave & 7));
}

uint64_t size_of_class(uint8_t size_class) {
  if (size_class < 8) return size_class;
  return static_cast<uint64_t>(8 + size_class % 8) << (size_class / 8 - 1);
}

namespace {
// 1, 2, 3, 4, 6, 8, 11, 15, 20, ...: each about a third above the one before.
const std::vector<uint32_t>& capacities() {
  static const std::vector<uint32_t> list = [] {
    std::vector<uint32_t> v{1, 2, 3};
    while (v.back() < 3'000'000'000u) v.push_back(v.back() + std::max(1u, v.back() / 3));
    return v;
  }();
  return list;
}
size_t class_index(uint32_t count) {
  const auto& list = capacities();
  return static_cast<size_t>(std::lower_bound(list.begin(), list.end(), count) - list.begin());
}
}  // namespace

uint32_t HistoryPool::capacity(uint32_t count) { return count == 0 ? 0 : capacities()[class_index(count)]; }

uint32_t HistoryPool::new_block(uint32_t units) {
  uint32_t index;
  if (!free_blocks_.empty()) {
    index = free_blocks_.back();
    free_blocks_.pop_back();
  } else {
    CHECK(blocks_.size() < (1u << (32 - kOffsetBits)), "too many revisions for the index");
    index = static_cast<uint32_t>(blocks_.size());
    blocks_.emplace_back();
  }
  blocks_[index] = {std::make_unique_for_overwrite<OlderRevision[]>(units), units};
  return index;
}

uint32_t HistoryPool::allocate(uint32_t units) {
  auto it = with_room_.lower_bound({units, 0});
  if (it == with_room_.end() || it->first != units)
    it = with_room_.emplace_hint(it, units, new_block(std::max(1u, kBlockUnits / units) * units));
  const uint32_t index = it->second;
  Block& block = blocks_[index];
  uint32_t offset = block.free;
  if (offset != kNoArray) {
    block.free = block.units[offset].word[0];
  } else {
    offset = block.touched;
    block.touched += units;
    units_ += units;
  }
  block.used += units;
  if (block.used == block.size) with_room_.erase(it);
  return index << kOffsetBits | offset;
}

void HistoryPool::release(uint32_t place, uint32_t units) {
  constexpr uint32_t kKeptUnitsMax = kBlockUnits / 16;  // else a single key could allocate a block with each put
  const uint32_t index = place >> kOffsetBits;
  Block& block = blocks_[index];
  if (block.used == block.size) with_room_.emplace(units, index);
  block.used -= units;
  at(place)->word[0] = std::exchange(block.free, place & kOffsetMask);
  if (block.used > 0 || block.touched <= kKeptUnitsMax) return;
  with_room_.erase({units, index});
  units_ -= block.touched;
  block = {};
  free_blocks_.push_back(index);
}

void HistoryPool::push(uint32_t& place, uint32_t& count, OlderRevision revision) {
  uint32_t old_units = capacity(count), new_units = capacity(count + 1);
  if (old_units != new_units) {
    uint32_t moved = allocate(new_units);
    if (count > 0) {
      std::copy_n(at(place), count, at(moved));
      release(place, old_units);
    }
    place = moved;
  }
  at(place)[count++] = revision;
}

void HistoryPool::shrink(uint32_t& place, uint32_t& count, uint32_t new_count, const OlderRevision* kept) {
  uint32_t old_units = capacity(count), new_units = capacity(new_count);
  uint32_t old_place = place;
  if (old_units != new_units) place = new_units ? allocate(new_units) : 0;
  if (new_count > 0) std::memmove(at(place), kept, new_count * sizeof(OlderRevision));
  if (old_units != new_units) release(old_place, old_units);
  count = new_count;
}

void HistoryPool::free(uint32_t place, uint32_t count) {
  if (count > 0) release(place, capacity(count));
}

}  // namespace fairlead::mvcc
