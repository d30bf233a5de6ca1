// A member without peers sends no heartbeats. It skips ticks, because wakeups are most of its CPU time when it is idle.
#pragma once

#include "server/node/replica.h"

namespace fairlead::node {

// Returns the time between the ticks of this member while it is the leader. The longer step stays below the 500 ms at
// which etcd checks for expired leases and v2 keys.
inline io::Nanos leader_tick_interval(const Replica& replica) {
  constexpr io::Nanos kLongStepMax = 400 * io::kMillisecond;
  const io::Nanos heartbeat = replica.config.heartbeat_interval;
  if (replica.state().members().size() != 1) return heartbeat;
  return 4 * heartbeat <= kLongStepMax ? 4 * heartbeat : 2 * heartbeat;
}

}  // namespace fairlead::node
