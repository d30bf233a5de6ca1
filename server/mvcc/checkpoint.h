// What mvcc hands to storage for a checkpoint, and what storage hands back at a start: the contract between the pure
// keyspace and the record segments (the drawing allows storage to use mvcc's types, never the other way round).
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "server/mvcc/record.h"

namespace fairlead::mvcc {

struct FrozenKeys;
struct StoredKey;

// The unflushed tail, frozen at one applied index. A worker has it to itself while the loop goes on.
struct FrozenTail {
  struct Ref {
    Position position;
    Bytes record;  // encoded key record; many share one chunk
    std::string_view following = {};  // further records of that chunk; use for_each_record() to read them
  };
  std::vector<Ref> records;  // in position order, without those already dead
  // The tombstones of a large delete are encoded only when they are written, from the keys in the index.
  struct Tombstones {
    Position first;                 // the others follow without a gap
    std::vector<const StoredKey*> keys;
  };
  std::vector<Tombstones> tombstones;  // in position order
  std::shared_ptr<const FrozenKeys> index;  // owns their keys
  struct Side {
    SidePosition position;  // no record of the block lies behind it
    std::string records;    // a block of them, encoded; empty: all were replaced or erased since
  };
  std::deque<Side> side;  // in position order: the last record of each id that changed since the last checkpoint
  std::deque<Position> dead_keys;  // flushed key records that died since the last checkpoint; in any order, and many
  std::vector<SidePosition> dead_side;  // flushed side records that died since; in any order
  int64_t revision = 1;
  int64_t compact_revision = -1;  // -1 = never compacted
  size_t bytes = 0;               // encoded size of records and side, with up to 15 bytes of padding per record
};
// Visits the encoded key records and tombstones in position order, up to the first error.
Status for_each_record(const FrozenTail& tail, const std::function<Status(Position, std::string_view record)>& visit);

// One entry of a segment's directory: a key record without its value.
struct RecordMeta {
  Position position;
  int64_t create = 0;
  int64_t version = 0;
  int64_t lease = 0;
  uint32_t value_size = 0;
  uint8_t flags = 0;
  bool tombstone() const { return flags & kFlagTombstone; }
};

// Whether a revision is unreadable at and after the compact revision: hidden by a newer one (`next_main`; the largest
// number if there is none), or a tombstone with nothing to hide. All of the compact revision itself stays: a watcher
// may start there.
constexpr bool compacted_away(int64_t main, bool tombstone, int64_t next_main, int64_t compact_revision) {
  return main < compact_revision && (tombstone || next_main <= compact_revision);
}

// Fed by a start or an install: every live key in key order with its revisions in ascending order; then finish().
class IndexLoader {
 public:
  virtual ~IndexLoader() = default;
  virtual void add_key(std::string_view key, std::span<const RecordMeta> revisions) = 0;
  virtual void add_side(const SideRecord& record) = 0;
};

}  // namespace fairlead::mvcc
