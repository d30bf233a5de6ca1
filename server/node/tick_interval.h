// A member without peers sends no heartbeats. It skips ticks, because wakeups are most of its CPU time when it is idle.
#pragma once

#include "server/node/replica.h"

namespace fairlead::node {

// Returns the time between the ticks of this member while it is the leader. The long step stays below the 500 ms at
// which leases are checked. It is not used while v2 keys have a TTL, because they expire at a tick.
inline io::Nanos leader_tick_interval(const Replica& replica) {
  constexpr io::Nanos kLongStepMax = 400 * io::kMillisecond;
  const io::Nanos heartbeat = replica.config.heartbeat_interval;
  if (replica.state().members().size() != 1) return heartbeat;
  const bool long_step = 4 * heartbeat <= kLongStepMax && !replica.state().v2().next_expiration();
  return (long_step ? 4 : 2) * heartbeat;
}

}  // namespace fairlead::node
