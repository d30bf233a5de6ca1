// Simulates two or three clusters with the real replicator, switchovers, aborts and forced promotions. Programs run
// concurrently and are killed at random, while the clusters and the links to them fail.
#pragma once

#include <cstdint>

#include "server/sim/simulation.h"

namespace fairlead::sim {

void run_standby_scenario(uint64_t seed, bool trace, SeedResult& result);

}  // namespace fairlead::sim
