// Divides the memory of a member's cgroup or machine among its uses. docs/sizing.md shows the result.
#pragma once

#include <algorithm>
#include <cstdint>

namespace fairlead::node {

constexpr uint64_t saturating_sub(uint64_t a, uint64_t b) { return a > b ? a - b : 0; }

struct MemoryPlan {
  static constexpr uint64_t kMiB = 1 << 20;
  uint64_t total = 0;

  // Returns a buffer size of 1/divisor of the memory, at least 1 MiB and at most `limit`.
  uint64_t share(uint64_t divisor, uint64_t limit) const { return std::min(limit, std::max(kMiB, total / divisor)); }

  // Covers code, stacks, kernel structures, the page cache and fragmentation.
  uint64_t program() const { return 16 * kMiB + total / 32; }
  // Covers recent Raft log entries, two checkpoints (flushes of applied writes to disk) and defragmentation.
  uint64_t write_path() const { return std::min(total / 32 * 3, 1024 * kMiB); }
  uint64_t checkpoint() const { return share(40, 256 * kMiB); }  // the writes buffered for one checkpoint
  // The rest is for the data, connections and watchers, the value cache, and requests and responses.
  uint64_t usable() const { return saturating_sub(total, program() + write_path()); }
  // The cluster raises the NOSPACE alarm when the stored data needs this much memory.
  uint64_t data_max() const { return std::max(total / 8, saturating_sub(usable(), total / 8)); }
  // A member cannot run at all if its stored data needs more memory than this.
  uint64_t loadable() const { return std::max(4 * kMiB, usable() + write_path() / 2); }
  // Connections and watchers get at least this much, regardless of the data size.
  uint64_t clients_min() const { return std::max(4 * kMiB, total / 32); }
};

}  // namespace fairlead::node
