#include "server/node/progress_monitor.h"

#include <string>
#include <utility>

#include "server/node/tick_interval.h"

namespace fairlead::node {

void ProgressMonitor::Wait::update(uint64_t reached, uint64_t next_target, io::Nanos elapsed) {
  if (reached < target && reached < next_target) {
    waited += elapsed;
    return;
  }
  target = next_target;
  waited = 0;
}

void ProgressMonitor::tick() {
  const io::Nanos now = replica_.now();
  const io::Nanos elapsed_max = std::max(2 * replica_.config.heartbeat_interval, leader_tick_interval(replica_));
  const io::Nanos elapsed = std::min(now - std::exchange(last_tick_, now), elapsed_max);
  const uint64_t commit = replica_.raft->commit().value, writes = log_writer_.completed();
  apply_.update(replica_.state().applied().value, commit, elapsed);
  log_write_.update(writes, writes + (log_writer_.pending() ? 1 : 0), elapsed);
  commit_.update(commit, std::min(commit + 1, replica_.raft->last_index().value), elapsed);
}

Status ProgressMonitor::check_writes() const {
  if (write_stall() < kWriteStallMax) return {};
  const char* cause = log_write_.waited >= kWriteStallMax ? "this member's disk has not completed a write to the log"
                                                          : "a majority of the members has not stored an entry";
  return unavailable("writes are stalled: " + std::string(cause) + " for " +
                     std::to_string(write_stall() / io::kSecond) + "s");
}

}  // namespace fairlead::node
