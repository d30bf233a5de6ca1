// Keeps a long computation on a worker from delaying an event loop that shares its CPU.
#pragma once

#include <ctime>

namespace fairlead::io {

inline constinit thread_local bool is_background_thread = false;  // It is never set in the simulator.

// Linux usually notices the end of a time slice only at its next tick, up to 4 or 10 ms later. Reading the thread's CPU
// clock updates the scheduler's accounting, and since Linux 6.6 that also ends an expired slice. Unlike sched_yield(),
// it does not reduce the thread's share of the CPU. Call it about every 100 µs.
inline void preemption_point() {
  timespec unused;
  if (is_background_thread) clock_gettime(CLOCK_THREAD_CPUTIME_ID, &unused);
}

}  // namespace fairlead::io
