#include "server/mvcc/slots.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cstring>
#include <new>
#include <utility>

namespace fairlead::mvcc {

SlotTable::~SlotTable() {
  for (SlotId id = 0; id < next_; ++id)
    if (KeyStore::is_long((*this)[id].key)) keys_.remove((*this)[id].key);
}

SlotId SlotTable::allocate(std::string_view key, std::span<const StoredKey> neighbors) {
  SlotId id = free_;
  if (id != kNoSlot) {
    free_ = (*this)[id].create_low;
  } else {
    CHECK(next_ < kNoSlot, "too many keys for the index");
    if (next_ / kBlock == blocks_.size()) blocks_.push_back(static_cast<Slot*>(arena_.allocate(kBlock * sizeof(Slot))));
    id = next_++;
  }
  new (&(*this)[id]) Slot{.key = keys_.add(key, neighbors)};
  ++used_;
  return id;
}

void SlotTable::free(SlotId id) {
  Slot& slot = (*this)[id];
  --used_;
  keys_.remove(slot.key);
  slot = Slot{};
  slot.create_low = std::exchange(free_, id);
}

StoredKey SlotTable::store_key_again(SlotId id, const StoredKey& neighbor) {
  StoredKey& stored = (*this)[id].key;
  KeyBuffer buffer;
  keys_.remove(std::exchange(stored, keys_.add(keys_.read(stored).join(buffer), {&neighbor, 1})));
  return stored;
}

void SlotTable::set_create(Slot& slot, int64_t revision) {
  if (slot.leased) {
    link(slot).create = revision;
    return;
  }
  slot.create_high = static_cast<uint64_t>(revision >> 48);
  slot.create_middle = static_cast<uint16_t>(revision >> 32);
  slot.create_low = static_cast<uint32_t>(revision);
}

void SlotTable::attach(SlotId id, int64_t lease, SlotId& first) {
  Slot& slot = (*this)[id];
  const LeaseLink added{create(slot), lease, first, kNoSlot};
  slot.leased = true;
  slot.create_low = links_.allocate(1);
  link(slot) = added;
  if (first != kNoSlot) link((*this)[first]).previous = id;
  first = id;
}

void SlotTable::detach(SlotId id, SlotId& first) {
  Slot& slot = (*this)[id];
  const LeaseLink removed = link(slot);
  (removed.previous == kNoSlot ? first : link((*this)[removed.previous]).next) = removed.next;
  if (removed.next != kNoSlot) link((*this)[removed.next]).previous = removed.previous;
  links_.release(slot.create_low, 1);
  slot.leased = false;
  set_create(slot, removed.create);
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
// 1, 2, 3, 4, 5, 6, 8, 10, 13, ...: each about a third above the one before.
constexpr uint32_t next_capacity(uint32_t capacity) { return capacity + std::max(1u, capacity / 3); }

// For each bit width of a count, the first capacity of that width.
constexpr auto kFirstCapacities = [] {
  std::array<uint32_t, 33> first{};
  for (size_t width = 1; width < first.size(); ++width)
    while (first[width] < 1u << (width - 1)) first[width] = next_capacity(first[width]);
  return first;
}();
}  // namespace

uint32_t HistoryPool::capacity(uint32_t count) {
  uint32_t units = kFirstCapacities[std::bit_width(count)];
  while (units < count) units = next_capacity(units);
  return units;
}

void HistoryPool::push(uint32_t& place, uint32_t& count, OlderRevision revision) {
  if (count == capacity(count)) {
    uint32_t moved = pool_.allocate(next_capacity(count));
    if (count > 0) {
      std::copy_n(at(place), count, pool_.at(moved));
      pool_.release(place, count);
    }
    place = moved;
  }
  pool_.at(place)[count++] = revision;
}

void HistoryPool::shrink(uint32_t& place, uint32_t& count, uint32_t new_count, const OlderRevision* kept) {
  uint32_t old_units = capacity(count), new_units = capacity(new_count);
  uint32_t old_place = place;
  if (old_units != new_units) place = new_units ? pool_.allocate(new_units) : 0;
  if (new_count > 0) std::memmove(pool_.at(place), kept, new_count * sizeof(OlderRevision));
  if (old_units != new_units) pool_.release(old_place, old_units);
  count = new_count;
}

}  // namespace fairlead::mvcc
