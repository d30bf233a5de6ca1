// One seed is a sequence of what administrators do: write, back up, archive, restore in place or as a copy, switch over,
// promote, drill, lose a cluster, restart it empty, rotate a key, restart an old command, prune, make files unreadable,
// set a clock wrong, save a member that is cut off, clone or revert a disk, and copy the store. After every step:
//
//   - a restore returns exactly a state that the intended history had, or refuses with advice that leads to one;
//   - at most one cluster of a pair accepts writes, unless the user has promoted one by force or for a drill;
//   - a command that reports success has done what it says;
//   - every range that `list` calls recoverable can be restored, and what cannot is shown as a gap.
#pragma once

#include "server/sim/simulation.h"

namespace fairlead::sim {

void run_history_scenario(uint64_t seed, bool trace, SeedResult& result);

}  // namespace fairlead::sim
