// Keeps a long computation on a worker from delaying an event loop that shares its CPU.
#pragma once

#include <ctime>

namespace fairlead::io {

// It is never set in the simulator. Without the alignment, mold 1.10 can start the RELRO segment on an unmapped page if
// this is the only thread-local variable, and the program then fails to load.
alignas(64) inline constinit thread_local bool is_background_thread = false;

// Linux usually notices the end of a time slice only at its next tick, up to 4 or 10 ms later. Reading the thread's CPU
// clock updates the scheduler's accounting, and since Linux 6.6 that also ends an expired slice. Unlike sched_yield(),
// it does not reduce the thread's share of the CPU. Call it about every 100 µs.
inline void preemption_point() {
  timespec unused{};
  if (is_background_thread) clock_gettime(CLOCK_THREAD_CPUTIME_ID, &unused);
}

}  // namespace fairlead::io
