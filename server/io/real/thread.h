// I/O threads on Linux. Each has its own epoll instance, and each mailbox an eventfd.
#pragma once

#include <memory>
#include <string>

#include "server/io/real/loop.h"
#include "server/io/thread.h"

namespace fairlead::io {

// If a thread has not taken its tasks for this long, the event loop waits for it. The watchdog then reports a blocked
// I/O thread as it reports a blocked event loop.
constexpr Nanos kThreadLagMax = kSecond;

// Call this on the thread of `event_loop`, which must outlive the result. `name` has at most 15 characters. The thread
// inherits the signal mask. Its destructor runs the tasks that were sent to it, and joins it.
std::unique_ptr<Thread> start_thread(RealLoop& event_loop, const std::string& name, Nanos lag_max = kThreadLagMax);

// Returns how many I/O threads suit a process that may use `cpus` CPUs.
int io_threads_for(double cpus);

double this_thread_cpu_seconds();

}  // namespace fairlead::io
