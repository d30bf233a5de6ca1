// The quota, and the free space on the disks (room.h). When either runs out, this member refuses what adds to the store
// and raises NOSPACE for itself, while there is still room for deletes, compaction and cleaning. The alarm ends by
// itself soon after there is room again.
//
// Free space is measured every few seconds, every second when there is little, and at once when the member's own writes
// say so.
#pragma once

#include <vector>

#include "server/node/alarm_changes.h"
#include "server/node/checkpointer.h"
#include "server/node/proposals.h"
#include "server/node/replica.h"
#include "server/node/room.h"

namespace fairlead::node {

class SpaceMonitor {
 public:
  SpaceMonitor(Replica& replica, Proposals& proposals, AlarmChanges& alarms, Checkpointer& checkpointer)
      : replica_(replica), proposals_(proposals), alarms_(alarms), checkpointer_(checkpointer) {}

  // Proposes a client's command if there is space for it.
  void admit(const state::Caller& caller, const mvcc::Command& command, ApplyDone done);
  uint64_t quota_bytes() const;  // 0: none
  Status room_for(uint64_t bytes) const;
  uint64_t log_bytes_max() const;

  void start();
  void count_own_writes();
  void on_alarms_changed() { below_quota_since_ = 0; }

 private:
  bool over_quota(const mvcc::Command& command) const;
  void refuse(ApplyDone done);
  Room::Taken taken_space() const;
  void measure();
  void check_space();
  void alarm_tick();
  bool ends_alarm_of(MemberId member) const;

  Replica& replica_;
  Proposals& proposals_;
  AlarmChanges& alarms_;
  Checkpointer& checkpointer_;
  Room room_{replica_.config.free_space_floor_bytes};
  std::vector<ApplyDone> refused_;   // answered when the alarm is on
  io::Nanos below_quota_since_ = 0;  // 0: not
  bool was_low_ = false;             // since the alarm ended last
  bool measuring_ = false;
  io::TimerId measure_timer_ = 0;
  bool alarm_proposed_ = false;
  bool log_was_short_ = false;      // of room, at the last check
  uint64_t log_bytes_checked_ = 0;  // written until the last check
  io::Nanos defragmented_at_ = 0;
};

}  // namespace fairlead::node
