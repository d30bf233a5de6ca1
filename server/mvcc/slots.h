// Slots: one per indexed key, 48 bytes, with a stable 32-bit id; and the pool of older revisions.
//
// Slots live in blocks that never move, so a reference stays good until the slot is freed.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string_view>
#include <vector>

#include "base/check.h"
#include "server/mvcc/key_store.h"
#include "server/mvcc/pools.h"
#include "server/mvcc/record.h"

namespace fairlead::mvcc {

using SlotId = uint32_t;
constexpr SlotId kSlotDead = 1u << 31;  // in a tree leaf: the key's newest revision is a tombstone
constexpr SlotId kNoSlot = kSlotDead - 1;
constexpr uint32_t kVersionInRecord = 0xffffffff;  // the version does not fit: only the record has it

using Place = uint32_t;  // of a record in memory (chunks.h); 0: none

struct Slot {
  uint64_t mod : 56 = 0;     // main revision of the newest record << 1 | tombstone
  uint64_t limited : 1 = 0;  // a history limit is in force: other keys need no lookup
  uint64_t leased : 1 = 0;   // create_low is the ID of a LeaseLink, which has the create revision
  uint64_t create_high : 6 = 0;  // see SlotTable::create()
  uint32_t create_low = 0;
  uint16_t create_middle = 0;
  StoredKey key;
  uint32_t sub = 0;
  uint32_t version = 0;
  uint32_t value_size = 0;
  uint32_t history = 0;  // where the older revisions are (HistoryPool)
  uint32_t history_count = 0;
  Place place = 0;  // the newest record, if in memory

  int64_t main() const { return static_cast<int64_t>(mod >> 1); }
  bool tombstone() const { return mod & 1; }
  Position position() const { return {main(), sub}; }
};
static_assert(sizeof(Slot) == 48);

// The part of a slot that only keys with a lease have.
struct LeaseLink {
  int64_t create;
  int64_t lease;
  SlotId next, previous;  // other keys of the same lease
};

// What FrozenTail::index points to. It lets a worker read keys while the event loop adds others.
struct FrozenKeys {
  std::shared_ptr<const void> owner;
  KeyStore::Directory directory;
};

class SlotTable {
 public:
  SlotTable() = default;
  SlotTable(const SlotTable&) = delete;
  SlotTable& operator=(const SlotTable&) = delete;
  ~SlotTable();

  SlotId allocate(std::string_view key, std::span<const StoredKey> neighbors = {});
  void free(SlotId id);
  StoredKey store_key_again(SlotId id, const StoredKey& neighbor);  // The key must not be long.
  Slot& operator[](SlotId id) { return blocks_[id / kBlock][id % kBlock]; }
  const Slot& operator[](SlotId id) const { return blocks_[id / kBlock][id % kBlock]; }
  void prefetch(SlotId id) const {  // a slot may span two cache lines
    __builtin_prefetch(&(*this)[id]);
    __builtin_prefetch(&(*this)[id].place);
  }
  KeyParts key(const Slot& slot) const { return keys_.read(slot.key); }
  KeyParts key(SlotId id) const { return key((*this)[id]); }
  const KeyStore& keys() const { return keys_; }

  // The create revision of the key's generation. A tombstone keeps it.
  int64_t create(const Slot& slot) const {
    if (slot.leased) return link(slot).create;
    return static_cast<int64_t>(slot.create_high) << 48 | int64_t{slot.create_middle} << 32 | slot.create_low;
  }
  void set_create(Slot& slot, int64_t revision);

  int64_t lease(const Slot& slot) const { return slot.leased ? link(slot).lease : 0; }
  SlotId next_of_lease(SlotId id) const { return link((*this)[id]).next; }
  // `first` is the head of the lease's list of keys.
  void attach(SlotId id, int64_t lease, SlotId& first);
  void detach(SlotId id, SlotId& first);

  SlotId end() const { return next_; }  // all lower IDs can be read, though some may be free
  size_t used() const { return used_; }
  size_t bytes() const { return blocks_.size() * kBlock * sizeof(Slot) + links_.bytes(); }

 private:
  static constexpr size_t kBlock = 512;
  LeaseLink& link(const Slot& slot) const { return *links_.at(slot.create_low); }

  Arena arena_;
  std::vector<Slot*> blocks_;
  KeyStore keys_;
  ArrayPool<LeaseLink> links_;
  SlotId next_ = 0;
  SlotId free_ = kNoSlot;  // linked by create_low
  size_t used_ = 0;
};

// One older revision: 12 bytes. Its size is kept as a rough logarithm, so that the logical size of the store can be
// lowered by what was added when the revision is dropped.
struct OlderRevision {
  uint32_t word[3];

  static OlderRevision make(int64_t main, bool tombstone, uint32_t sub, uint8_t size_class) {
    uint64_t packed = static_cast<uint64_t>(main) << 9 | static_cast<uint64_t>(tombstone) << 8 | size_class;
    return {{static_cast<uint32_t>(packed), static_cast<uint32_t>(packed >> 32), sub}};
  }
  uint64_t packed() const { return word[0] | static_cast<uint64_t>(word[1]) << 32; }
  int64_t main() const { return static_cast<int64_t>(packed() >> 9); }
  bool tombstone() const { return packed() >> 8 & 1; }
  uint8_t size_class() const { return static_cast<uint8_t>(packed()); }
  Position position() const { return {main(), word[2]}; }
};
static_assert(sizeof(OlderRevision) == 12);
constexpr int64_t kRevisionMax = (int64_t{1} << 54) - 1;  // what fits; at a million a second, 570 years

// Sizes in 1/8 octaves: size_of_class(class_of_size(n)) is within 1/8 below n.
uint8_t class_of_size(uint64_t size);
uint64_t size_of_class(uint8_t size_class);

// Arrays of older revisions, oldest first, in units of one revision. The capacity follows from the count (it grows by a
// third), so nothing but (place, count) is kept per key.
class HistoryPool {
 public:
  const OlderRevision* at(uint32_t place) const { return pool_.at(place); }
  // Appends to the array (place, count); place may change.
  void push(uint32_t& place, uint32_t& count, OlderRevision revision);
  // Keeps only the `new_count` revisions at `kept`, which may lie in the array itself; place and count change.
  void shrink(uint32_t& place, uint32_t& count, uint32_t new_count, const OlderRevision* kept);
  size_t bytes() const { return pool_.bytes(); }

  static uint32_t capacity(uint32_t count);

 private:
  ArrayPool<OlderRevision> pool_;
};

}  // namespace fairlead::mvcc
