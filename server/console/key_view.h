// The part of the keyspace that one user may read. Every scan goes through it, so no count or size includes other keys.
#pragma once

#include <span>
#include <string>

#include "base/text.h"
#include "server/mvcc/index_reader.h"
#include "server/state/auth_ranges.h"

namespace fairlead::console {

constexpr size_t kKeysPerStep = 512;  // Long keys, and keys with many revisions, count as several.

// The position of a scan over the keys with a prefix.
struct Cursor {
  explicit Cursor(const std::string& prefix) : next(prefix), end(prefix_end(prefix)) {}

  std::string next, end;  // an etcd range
  bool done = false;
  int64_t writes_after = INT64_MAX;
};

// It is valid only until the state changes.
class KeyView {
 public:
  // `readable` is null if the user may read everything.
  KeyView(const mvcc::Keyspace& keyspace, const state::KeyRanges* readable)
      : keyspace_(keyspace), readable_(readable) {}

  // Visits the next keys, at most kKeysPerStep. If `visit` returns false, the cursor stays at that key.
  void step(Cursor& cursor, const mvcc::IndexReader::Visitor& visit) const;
  uint64_t count(const std::string& prefix) const;
  std::string short_value(const mvcc::IndexedKey& key) const;  // returns "" if it is long or not in memory
  uint64_t history_bytes(const mvcc::IndexedKey& key) const {
    return key.live && key.revisions == 1 ? 0 : mvcc::IndexReader(keyspace_).history_bytes(key.key);
  }
  // Returns the key's newest changes below the revision `before` that have not been compacted.
  std::vector<mvcc::IndexReader::Version> changes(std::string_view key, int64_t before, size_t limit) const;
  bool may_read_all(const std::string& prefix) const;
  // Returns no leases for a restricted user, who sees only those of readable keys.
  std::vector<int64_t> lease_ids(int64_t from, size_t limit) const;

 private:
  // Moves the cursor to the next readable range and returns its end, or sets `done`.
  std::string enter_range(Cursor& cursor) const;

  const mvcc::Keyspace& keyspace_;
  const state::KeyRanges* readable_;
};

}  // namespace fairlead::console
