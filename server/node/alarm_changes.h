// Raises, disarms and lists alarms. state/alarm.h describes the effect of each alarm.
#pragma once

#include <functional>
#include <vector>

#include "server/node/proposals.h"
#include "server/node/read_barrier.h"
#include "server/node/replica.h"

namespace fairlead::node {

using AlarmDone = std::function<void(const Status& status, const std::vector<state::Alarm>& alarms)>;

class AlarmChanges {
 public:
  AlarmChanges(Replica& replica, Proposals& proposals, ReadBarrier& barrier)
      : replica_(replica), proposals_(proposals), barrier_(barrier) {}

  // Reports the changed alarms.
  void change(state::AlarmAction action, state::Alarm alarm, AlarmDone done, CallActive active = {});
  void list(state::AlarmType type, AlarmDone done);  // linearizable
  void on_applied(const state::AlarmCommand& command);

 private:
  Replica& replica_;
  Proposals& proposals_;
  ReadBarrier& barrier_;
  Index last_change_;  // log index of the last entry that changed an alarm
};

}  // namespace fairlead::node
