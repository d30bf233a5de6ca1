// Decides whether the host at the other end of a connection is lost, from the acknowledgements of its kernel. A process
// that is merely busy or paused is not suspected (docs/decisions/0047-detecting-a-lost-machine.md).
#pragma once

#include <optional>

#include "server/io/acks.h"

namespace fairlead::peer {

class HostMonitor {
 public:
  explicit HostMonitor(io::Nanos heartbeat_interval);

  // The owner starts to check when the peer has been silent for this long, and sends a ping after each check.
  io::Nanos first_check_after() const { return heartbeat_interval_ * 6 / 5; }
  io::Nanos check_interval() const { return heartbeat_interval_ / 5; }

  // Returns true if the host is lost.
  bool check(io::Nanos now, const io::AckState& state);

 private:
  io::Nanos heartbeat_interval_;
  io::Nanos ack_timeout_;
  io::Nanos checked_at_ = 0;
  std::optional<io::Nanos> waiting_since_;  // the first check that found unacknowledged data
};

}  // namespace fairlead::peer
