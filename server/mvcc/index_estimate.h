// Computes the memory that BulkLoader would need for a sequence of keys, without keeping them.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>

#include "server/mvcc/key_store.h"
#include "server/mvcc/keyspace.h"

namespace fairlead::mvcc {

class IndexEstimate {
 public:
  explicit IndexEstimate(int64_t compact_revision) : compact_revision_(compact_revision) {}
  ~IndexEstimate() { keys_.remove(last_key_); }

  void add_key(std::string_view key, std::span<const RecordMeta> revisions);  // in ascending key order
  const KeyspaceStats& stats() const { return stats_; }  // only the counts and sizes of the index are set

 private:
  int64_t compact_revision_;
  KeyStore keys_;  // holds only last_key_
  StoredKey last_key_;
  uint64_t leased_keys_ = 0;
  KeyspaceStats stats_;
};

}  // namespace fairlead::mvcc
