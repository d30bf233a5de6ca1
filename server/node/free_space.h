// Estimates the free space on a member's disks: the last measurement, minus the member's writes since then, minus data
// in memory that is still to be written. The member's own writes therefore count immediately. Those of other processes
// show up in the next measurement.
//
// The floor is the space reserved for deletes, compaction, defragmentation and checkpoints (flushes to data files).
#pragma once

#include <algorithm>
#include <cstdint>

#include "server/node/memory_plan.h"

namespace fairlead::node {

constexpr uint64_t kLogShareOfDisk = 8;               // the log may use 1/N of the available space
constexpr uint64_t kLogShareMin = uint64_t{4} << 20;  // the lower bound of that share, in bytes
constexpr uint64_t kTightFloors = 4;                  // space is scarce below this multiple of the floor

class FreeSpace {
 public:
  struct Free {  // bytes
    uint64_t data = 0;
    uint64_t log = 0;
    bool separate_disks = false;  // the log is on a separate disk; otherwise both values are equal
  };
  struct Usage {            // bytes
    uint64_t segments = 0;  // data segment files
    uint64_t log = 0;       // WAL files
    uint64_t waiting = 0;   // data in memory that is not yet written to segment files
  };

  explicit FreeSpace(uint64_t floor_bytes) : floor_(floor_bytes) {}

  void set_measurement(const Free& free, const Usage& usage);
  bool known() const { return known_; }       // false until the first measurement
  uint64_t for_data(const Usage& now) const;  // free bytes for data segments
  uint64_t for_log(const Usage& now) const;   // free bytes for the WAL
  uint64_t floor() const { return floor_; }

  // Updates and returns low(). It becomes true when the free space drops below the floor, and stays true until twice
  // the floor is free. It is also true if `log_waits` is set, which means that a WAL allocation has failed.
  bool update_low(const Usage& now, bool log_waits);
  bool low() const { return low_; }
  // Returns whether space is scarce enough to measure it every second.
  bool tight(const Usage& now) const;
  // Returns the log size limit, so that entries kept for lagging followers do not fill a small disk.
  uint64_t log_share(const Usage& now, uint64_t limit) const;

 private:
  uint64_t floor_;
  Free free_;
  Usage measured_usage_;
  bool known_ = false;
  bool low_ = false;
};

inline void FreeSpace::set_measurement(const Free& free, const Usage& usage) {
  free_ = free;
  measured_usage_ = usage;
  known_ = true;
}

// Space freed by deleting files is not counted until the next measurement.
inline uint64_t FreeSpace::for_data(const Usage& now) const {
  const uint64_t written = saturating_sub(now.segments, measured_usage_.segments) +
                           (free_.separate_disks ? 0 : saturating_sub(now.log, measured_usage_.log));
  return saturating_sub(free_.data, written + now.waiting + now.waiting / 8);  // includes the segments' key indexes
}

inline uint64_t FreeSpace::for_log(const Usage& now) const {
  return free_.separate_disks ? saturating_sub(free_.log, saturating_sub(now.log, measured_usage_.log)) : for_data(now);
}

inline bool FreeSpace::update_low(const Usage& now, bool log_waits) {
  const uint64_t factor = low_ ? 2 : 1;
  const bool measured_low = known_ && std::min(for_data(now), for_log(now)) < factor * floor_;
  return low_ = log_waits || measured_low;
}

inline bool FreeSpace::tight(const Usage& now) const {
  return known_ && std::min(for_data(now), for_log(now)) < kTightFloors * floor_;
}

inline uint64_t FreeSpace::log_share(const Usage& now, uint64_t limit) const {
  if (!known_) return limit;
  return std::min(limit, std::max(kLogShareMin, (for_log(now) + now.log) / kLogShareOfDisk));
}

}  // namespace fairlead::node
