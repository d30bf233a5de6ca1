// Notices when a member is slow but not dead: it applies entries late, or its writes make no progress.
// It counts time in ticks, so a pause of the whole process does not count.
#pragma once

#include <algorithm>

#include "server/node/log_writer.h"
#include "server/node/replica.h"

namespace fairlead::node {

constexpr io::Nanos kWriteStallMax = 5 * io::kSecond;  // Then /health and /readyz fail.

class ProgressMonitor {
 public:
  ProgressMonitor(const Replica& replica, const LogWriter& log_writer) : replica_(replica), log_writer_(log_writer) {}

  void tick();
  io::Nanos apply_delay() const { return apply_.waited; }  // how long a committed entry has been waiting
  io::Nanos write_stall() const { return std::max(log_write_.waited, commit_.waited); }
  Status check_writes() const;

 private:
  // Measures how long a counter takes to reach a target.
  struct Wait {
    uint64_t target = 0;
    io::Nanos waited = 0;
    void update(uint64_t reached, uint64_t next_target, io::Nanos elapsed);
  };

  const Replica& replica_;
  const LogWriter& log_writer_;
  Wait apply_, log_write_, commit_;
  io::Nanos last_tick_ = 0;
};

}  // namespace fairlead::node
