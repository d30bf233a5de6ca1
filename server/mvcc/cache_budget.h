// Sizes the value cache. It grows while watchers ask for previous values (prev_kv) that are no longer in memory.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

namespace fairlead::mvcc {

class CacheBudget {
 public:
  explicit CacheBudget(size_t initial_bytes) : bytes_(initial_bytes) {}

  size_t bytes(size_t limit) const { return std::min(bytes_, limit); }

  void on_previous_read(int64_t revision) { previous_until_ = revision + kRecentRevisions; }
  bool previous_in_use(int64_t revision) const { return revision <= previous_until_; }
  void on_previous_missed(size_t record_bytes, size_t limit) {
    if (bytes_ < limit) bytes_ += std::min(limit - bytes_, kGrowthFactor * record_bytes);
  }

 private:
  static constexpr int64_t kRecentRevisions = 1000;
  static constexpr size_t kGrowthFactor = 4;  // the cache also holds replaced records and the writes of other keys
  size_t bytes_;
  int64_t previous_until_ = 0;
};

}  // namespace fairlead::mvcc
