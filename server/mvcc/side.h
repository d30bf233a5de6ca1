// Side state: replicated state without revisions, one record per (kind, id): leases and history limits (written by the
// keyspace), members, alarms, settings and the v2 tree (written by state). The whole table is in memory.
//
// Bookkeeping for checkpoints: what changes is encoded at once, into a list that the next checkpoint takes as it is, so
// that freezing costs the loop the same for ten leases and for a million. An entry that was frozen into a checkpoint
// and then changed or erased leaves a dead position behind, which the next checkpoint lists.
#pragma once

#include <array>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "server/mvcc/checkpoint.h"
#include "server/mvcc/record.h"

namespace fairlead::mvcc {

// The number and size of records, by kind.
class SideTotals {
 public:
  struct Total {
    uint64_t records = 0, id_bytes = 0, payload_bytes = 0;
  };
  const Total& of(SideKind kind) const { return totals_[index_of(kind)]; }
  void add(SideKind kind, std::string_view id, std::string_view payload) {
    Total& t = totals_[index_of(kind)];
    t = {t.records + 1, t.id_bytes + id.size(), t.payload_bytes + payload.size()};
  }
  void remove(SideKind kind, std::string_view id, std::string_view payload) {
    Total& t = totals_[index_of(kind)];
    t = {t.records - 1, t.id_bytes - id.size(), t.payload_bytes - payload.size()};
  }

 private:
  static size_t index_of(SideKind kind) { return static_cast<uint8_t>(kind); }
  std::array<Total, 256> totals_;
};

class SideTable {
 public:
  // `position`: the Raft entry that writes it and a number within that entry; behind all that was frozen.
  void set(SideKind kind, std::string_view id, std::string_view payload, SidePosition position);
  // set() for a queue: `id` sorts behind all others of its kind, and the oldest is erased first. Such a record is encoded
  // only if it lives until a checkpoint. One kind at a time has this advantage.
  void enqueue(SideKind kind, std::string id, std::string payload, SidePosition position);
  bool erase(SideKind kind, std::string_view id);
  const std::string* find(SideKind kind, std::string_view id) const;
  // In id order.
  void for_each(SideKind kind, const std::function<void(std::string_view id, std::string_view payload)>& f) const;
  // The same from the id `from` on, until `f` returns false.
  void scan(SideKind kind, std::string_view from,
            const std::function<bool(std::string_view id, std::string_view payload)>& f) const;
  size_t size() const { return entries_.size() + queue_.size(); }
  const SideTotals& totals() const { return totals_; }
  // The observer is called before a record is set or erased. It may also be called for a record that does not change.
  using Observer = std::function<void(SideKind kind, std::string_view id)>;
  void set_observer(Observer observer) { observer_ = std::move(observer); }

  void load(const SideRecord& record);
  // Moves out what changed and what died since the last freeze; the table counts as frozen from here on.
  void freeze(FrozenTail& out);
  // Nothing of that was written: it changed and died since the freeze before.
  void thaw(FrozenTail& tail);
  size_t changed_bytes() const { return changed_bytes_ + queued_bytes_; }  // about what the next freeze will write
  size_t deaths_unwritten() const { return dead_.size(); }
  // Of kinds, ids and payloads. Not of kKeyspace, which checkpoints write, nor of the v2 tree, which has its own.
  uint64_t hash() const;

 private:
  struct Entry {
    std::string payload;
    SidePosition position;
  };
  using Key = std::pair<SideKind, std::string>;
  struct Less {
    using is_transparent = void;
    template <typename A, typename B>
    bool operator()(const A& a, const B& b) const {
      if (a.first != b.first) return a.first < b.first;
      return std::string_view(a.second) < std::string_view(b.second);
    }
  };
  using Entries = std::map<Key, Entry, Less>;
  Entries entries_;

  // Each v2 write looks up its node, and a descent through entries_ misses the CPU's cache at most levels. So the nodes
  // that were set last are also found by a hash of their id. Of two ids with one slot, the later has it.
  Entries::value_type* recent(SideKind kind, std::string_view id) const;
  Entries::value_type*& recent_slot(std::string_view id);
  std::unique_ptr<Entries::value_type*[]> recent_;
  size_t recent_slots_ = 0;  // a power of two, at most kRecentSlotsMax

  void add_change(const SideRecord& record);
  // The record at this place counts no more.
  void retire(SidePosition position);
  void set_queued();

  using Queued = std::pair<std::string, Entry>;
  std::deque<Queued>::const_iterator queued_from(SideKind kind, std::string_view id) const;
  std::deque<Queued> queue_;  // of enqueue(), by id; in neither entries_ nor changed_
  SideKind queued_kind_{};
  size_t queued_bytes_ = 0;

  std::deque<FrozenTail::Side> changed_;  // blocks, by position; empty ones are fewer than the others
  size_t retired_ = 0;                    // empty blocks in changed_
  size_t changed_bytes_ = 0;
  std::optional<SidePosition> frozen_to_;  // what lies here or before is in a checkpoint
  std::vector<SidePosition> dead_;
  std::optional<SidePosition> flushed_to_;  // the same before the last freeze
  SideTotals totals_;
  Observer observer_;
};

}  // namespace fairlead::mvcc
