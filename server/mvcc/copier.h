// Writes records of another cluster into a keyspace, with their original revisions.
//
// One Copier applies one Raft entry. Until finish(), the keyspace is applying(), and readers see only whole revisions.
#pragma once

#include <span>

#include "server/mvcc/history_limits.h"
#include "server/mvcc/keyspace.h"

namespace fairlead::mvcc {

constexpr int64_t kUnknownLeaseTtl = 60;  // seconds, for a lease whose key arrives before its grant

class Copier {
 public:
  Copier(Keyspace& keyspace, Index entry);

  // Writes up to `keys_max` records of one revision, and removes them from `records`, which must be sorted and newer
  // than the keyspace. Returns true if that completes the revision; `out` then has its events.
  bool write_revision(std::span<const KeyRecord>& records, size_t keys_max, ApplyResult& out);
  void advance(int64_t revision, int64_t compact_revision);  // never lowers either

  void set_lease(int64_t id, int64_t ttl);
  void remove_lease(int64_t id);  // keeps a lease that still has keys, so that they expire
  void set_limit(std::string_view key, std::optional<HistoryLimit> limit);

  SidePosition next_position() { return {entry_.value, side_records_++}; }
  void finish();

 private:
  KeyspaceImpl* impl_;
  Index entry_;
  uint64_t side_records_ = 0;
  bool in_revision_ = false;
};

}  // namespace fairlead::mvcc
