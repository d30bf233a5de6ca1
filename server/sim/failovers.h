// Injects one kind of connection failure per seed into a small, healthy cluster, and checks the rules of failover:
//
//   - A leader that is killed or loses power is replaced before the election timeout.
//   - A paused leader is not, even if it is far away or its receive windows are full.
//   - One broken link or one flapping follower never changes the term.
//   - Resets at a majority replace a live leader only at a limited rate.
//   - Writes, reads and lease renewals on followers succeed throughout, and each write is applied once.
//   - A lease lasts for its TTL after a renewal, even if a deposed leader answered that renewal.
#pragma once

#include <cstdint>

#include "server/sim/simulation.h"

namespace fairlead::sim {

// Adds its failure, counters and trace hash to `result`.
void run_failover_scenario(uint64_t seed, bool trace, SeedResult& result);

}  // namespace fairlead::sim
