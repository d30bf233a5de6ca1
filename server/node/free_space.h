// Estimates the free space on a member's disks: the last measurement, minus the member's writes since then, minus data
// in memory that is still to be written. The member's own writes therefore count immediately. Those of other processes
// show up in the next measurement.
//
// The floor is the space reserved for deletes, compaction, checkpoints and defragmentation.
#pragma once

#include <algorithm>
#include <cstdint>

namespace fairlead::node {

constexpr uint64_t kLogShareOfDisk = 8;                 // the log may use 1/N of the available space
constexpr uint64_t kLogShareLeast = uint64_t{4} << 20;  // a smaller log does not justify a checkpoint
constexpr uint64_t kTightFloors = 4;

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
    uint64_t waiting = 0;   // records not yet checkpointed
  };

  explicit FreeSpace(uint64_t floor_bytes) : floor_(floor_bytes) {}

  void set_measurement(const Free& free, const Usage& then);
  bool known() const { return known_; }
  uint64_t for_data(const Usage& now) const;
  uint64_t for_log(const Usage& now) const;
  uint64_t floor() const { return floor_; }

  // Space is low from when it drops below the floor until twice the floor is free. It is also low if `log_waits`, which
  // means that a WAL allocation has failed.
  bool update_low(const Usage& now, bool log_waits);
  bool low() const { return low_; }
  // Returns whether space is scarce enough to measure it every second.
  bool tight(const Usage& now) const;
  // Returns the log size limit, so that entries kept for lagging followers do not fill a small disk.
  uint64_t log_share(const Usage& now, uint64_t most) const;

 private:
  static uint64_t clamped_sub(uint64_t a, uint64_t b) { return a > b ? a - b : 0; }

  uint64_t floor_;
  Free free_;
  Usage then_;
  bool known_ = false;
  bool low_ = false;
};

inline void FreeSpace::set_measurement(const Free& free, const Usage& then) {
  free_ = free;
  then_ = then;
  known_ = true;
}

// Space freed by deleting files is not counted until the next measurement.
inline uint64_t FreeSpace::for_data(const Usage& now) const {
  const uint64_t taken =
      clamped_sub(now.segments, then_.segments) + (free_.separate_disks ? 0 : clamped_sub(now.log, then_.log));
  return clamped_sub(free_.data, taken + now.waiting + now.waiting / 8);  // includes the segments' key indexes
}

inline uint64_t FreeSpace::for_log(const Usage& now) const {
  return free_.separate_disks ? clamped_sub(free_.log, clamped_sub(now.log, then_.log)) : for_data(now);
}

inline bool FreeSpace::update_low(const Usage& now, bool log_waits) {
  const uint64_t factor = low_ ? 2 : 1;
  const bool measured_low = known_ && std::min(for_data(now), for_log(now)) < factor * floor_;
  return low_ = log_waits || measured_low;
}

inline bool FreeSpace::tight(const Usage& now) const {
  return known_ && std::min(for_data(now), for_log(now)) < kTightFloors * floor_;
}

inline uint64_t FreeSpace::log_share(const Usage& now, uint64_t most) const {
  if (!known_) return most;
  return std::min(most, std::max(kLogShareLeast, (for_log(now) + now.log) / kLogShareOfDisk));
}

}  // namespace fairlead::node
