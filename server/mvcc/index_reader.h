// Reads names, sizes and revisions from the key index. It never needs a value, so it never waits for the disk.
// The keyspace must be loaded, and must not change during the reader's lifetime.
#pragma once

#include <functional>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "server/mvcc/keyspace.h"

namespace fairlead::mvcc {

struct IndexedKey {
  std::string_view key;  // valid only during the visit
  bool live = false;
  uint64_t bytes = 0;  // of the key and its value; 0 if it is deleted
  int64_t create_revision = 0, lease = 0;
  uint64_t revisions = 0;
  uint64_t writes = 0;  // the revisions after `writes_after`
};

class IndexReader {
 public:
  using Visitor = std::function<bool(const IndexedKey&)>;
  struct Version {
    int64_t revision = 0;
    bool deleted = false;
  };

  explicit IndexReader(const Keyspace& keyspace) : impl_(*keyspace.impl_) {}

  // Visits the keys of an etcd range in order, including deleted ones, until `visit` returns false.
  void scan(std::string_view key, std::string_view range_end, int64_t writes_after, const Visitor& visit) const;
  // Returns the bytes that the quota counts for the key's older revisions and its deletion.
  uint64_t history_bytes(std::string_view key) const;
  // Returns the lowest revision at which the key can be read.
  int64_t compact_revision(std::string_view key) const;
  // Returns the newest readable versions below the revision `before`, newest first.
  std::vector<Version> history(std::string_view key, int64_t before, size_t limit) const;
  std::vector<int64_t> lease_ids(int64_t from, size_t limit) const;
  // Announces that these keys are about to be written. This only warms the processor's cache.
  void prefetch(std::span<const std::string_view> keys) const;

 private:
  const KeyspaceImpl& impl_;
};

}  // namespace fairlead::mvcc
