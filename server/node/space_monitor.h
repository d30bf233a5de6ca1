// Enforces the quota, the memory limit for data (memory_monitor.h) and the free disk space (free_space.h). When one
// runs out, this member rejects writes that add data and raises NOSPACE, while enough space remains for deletes,
// compaction and defragmentation. The alarm is disarmed automatically soon after space is freed.
//
// Free space is measured every few seconds, every second when it is scarce, and immediately when the member's own
// writes suggest that it is low.
#pragma once

#include <vector>

#include "server/node/alarm_changes.h"
#include "server/node/checkpointer.h"
#include "server/node/free_space.h"
#include "server/node/memory_monitor.h"
#include "server/node/proposals.h"
#include "server/node/replica.h"
#include "server/node/serving_gate.h"

namespace fairlead::node {

class SpaceMonitor {
 public:
  SpaceMonitor(Replica& replica, const ServingGate& gate, Proposals& proposals, AlarmChanges& alarms,
               Checkpointer& checkpointer, const MemoryMonitor& memory)
      : replica_(replica),
        gate_(gate),
        proposals_(proposals),
        alarms_(alarms),
        checkpointer_(checkpointer),
        memory_(memory) {}

  // Proposes a client's command if there is space for it.
  void admit(const state::Caller& caller, const mvcc::Command& command, ApplyDone done, CallActive active);
  bool exceeded_by(uint64_t cost) const;  // whether `cost` more bytes would exceed the quota or the memory limit
  bool nearly_full() const;               // whether the disk is short, or 80% of the quota or memory is used
  void refuse(ApplyDone done);            // fails a write with "database space exceeded"
  uint64_t quota_bytes() const;           // 0 means no quota
  Status check_free_space(uint64_t bytes) const;
  uint64_t log_bytes_max() const;           // the WAL size above which the Raft log is compacted
  uint64_t catch_up_log_bytes_max() const;  // the same while a member catches up from a snapshot

  void start();
  void count_local_writes();  // rechecks the free space once the WAL has grown enough
  void check_memory();        // raises NOSPACE if the data has reached the memory limit
  void on_alarms_changed(const state::AlarmCommand& command);
  // Runs `done`, possibly synchronously, once no disk measurement is in progress.
  void after_measurement(std::function<void()> done);

 private:
  bool memory_full() const { return memory_.data().total() >= memory_.data_max(); }
  void log_cause() const;
  bool raise_alarm();  // returns whether it proposed the alarm
  FreeSpace::Usage disk_usage() const;
  void measure();
  void check_space();
  void reclaim_space();
  void alarm_tick();        // disarms NOSPACE once enough space has been free for a while
  void purge_tombstones();  // under NOSPACE, compacts again to free keys deleted exactly at the compacted revision
  bool may_disarm_alarm_of(MemberId member) const;

  Replica& replica_;
  const ServingGate& gate_;
  Proposals& proposals_;
  AlarmChanges& alarms_;
  Checkpointer& checkpointer_;  // writes the applied state to data files, so that space can be reclaimed
  const MemoryMonitor& memory_;
  FreeSpace free_space_{replica_.config.free_space_floor_bytes};
  std::vector<ApplyDone> refused_;   // rejected writes, completed once the alarm is active
  io::Nanos below_quota_since_ = 0;  // since when there has been enough space; 0 while there is not
  bool was_low_ = false;             // disk space or memory was low since the alarm was last disarmed
  bool reclaiming_ = false;          // the disk was almost full, and space has been scarce ever since
  bool measuring_ = false;
  bool measurement_outdated_ = false;  // the measurement in progress must be repeated
  std::vector<std::function<void()>> after_measurement_;
  io::TimerId measure_timer_ = 0;
  bool alarm_proposed_ = false;
  bool purge_proposed_ = false;
  bool log_was_short_ = false;        // the WAL was out of space at the last check
  uint64_t log_bytes_checked_ = 0;    // WAL bytes written as of the last check
  io::Nanos log_outdated_until_ = 0;  // WAL allocation failures are ignored until this time, as they may be stale
  io::Nanos defragmented_at_ = 0;
};

}  // namespace fairlead::node
