// The clocks of a real process. Code that the simulator runs gets its time as an argument instead.
#pragma once

#include <chrono>
#include <cstdint>

namespace fairlead::ctl {

template <typename Clock>
int64_t clock_ms() {
  return std::chrono::duration_cast<std::chrono::milliseconds>(Clock::now().time_since_epoch()).count();
}

inline int64_t unix_ms() { return clock_ms<std::chrono::system_clock>(); }

}  // namespace fairlead::ctl
