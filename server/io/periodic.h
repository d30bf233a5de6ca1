// Lets periodic timers share wakeups, which are most of an idle member's CPU time.
#pragma once

#include "server/io/io.h"

namespace fairlead::io {

// Returns the next multiple of `interval` on the loop's clock, which is at most `interval` from now.
inline Nanos next_period(const Loop& loop, Nanos interval) { return loop.now() - loop.now() % interval + interval; }

}  // namespace fairlead::io
