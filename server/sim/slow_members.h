// A scenario in which checkpoints take seconds, so that the leader, or every member, applies entries late.
#pragma once

#include <cstdint>

#include "server/sim/simulation.h"

namespace fairlead::sim {

// Checks that leadership moves to a prompt member and nowhere else, that unapplied entries stay within their limit, that
// a lease survives as long as it is renewed, and that an abandoned lease expires.
void run_slow_member_scenario(uint64_t seed, bool trace, SeedResult& result);

}  // namespace fairlead::sim
