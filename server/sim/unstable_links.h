// Gives a small cluster a flapping or a slow link, or changes its leader often, and checks that no protection does harm:
//
//   - Short outages cause at most two elections, however long they continue.
//   - A lost machine is replaced early again after a period without outages, and after another machine was lost.
//   - Large messages on a slow link cause no election, in either direction, and are not sent repeatedly.
//   - An abandoned lease ends although leaders keep changing.
//   - A lease that is renewed in time gets no checkpoint, even from a leader that is cut off.
//   - A lease that is always renewed late gets a limited number of them.
//   - A write whose call has ended is not sent when a leader appears.
#pragma once

#include <cstdint>

#include "server/sim/simulation.h"

namespace fairlead::sim {

// Adds its failure, counters and trace hash to `result`.
void run_unstable_link_scenario(uint64_t seed, bool trace, SeedResult& result);

}  // namespace fairlead::sim
