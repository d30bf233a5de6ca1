#include "server/peer/host_monitor.h"

#include <algorithm>
#include <utility>

#include "base/planted.h"

namespace fairlead::peer {
namespace {

constexpr io::Nanos kAckTimeoutMin = 60 * io::kMillisecond;  // Linux delays an acknowledgement for up to 40 ms.

}  // namespace

HostMonitor::HostMonitor(io::Nanos heartbeat_interval)
    : heartbeat_interval_(heartbeat_interval), ack_timeout_(std::max(heartbeat_interval * 3 / 5, kAckTimeoutMin)) {}

bool HostMonitor::check(io::Nanos now, const io::AckState& state) {
  if (PLANTED(kPausedLeaderSuspected)) return true;
  // If this machine was paused, its kernel could not receive acknowledgements either.
  const bool was_paused = now - std::exchange(checked_at_, now) > ack_timeout_ * 2 / 3;
  const bool window_closed = state.window_closed && !PLANTED(kClosedWindowSuspected);
  if (!state.has_unacknowledged_data || window_closed) {
    waiting_since_.reset();
    return false;
  }
  if (!waiting_since_ || was_paused || state.silence < now - *waiting_since_) waiting_since_ = now;
  return now - *waiting_since_ >= ack_timeout_ + state.round_trip &&
         state.silence >= 2 * heartbeat_interval_ + state.round_trip;
}

void SuspicionThreshold::on_outage_ended(io::Nanos now, io::Nanos length) {
  if (PLANTED(kThresholdNotRaised) || (PLANTED(kToleratedOutageForgotten) && length < value(now))) return;
  value_ = std::clamp(2 * length, value(now), election_timeout_);
  last_outage_ = now;
}

io::Nanos SuspicionThreshold::value(io::Nanos now) const {
  return now - last_outage_ < kOutageMemory || PLANTED(kThresholdStaysRaised) ? value_ : 0;
}

}  // namespace fairlead::peer
