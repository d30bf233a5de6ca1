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

// An outage after which the same process continues was no reason for an election, and links that fail once tend to fail
// again. The next silence must therefore last twice as long, until no outage has occurred for kOutageMemory.
constexpr io::Nanos kOutageMemory = 300 * io::kSecond;

class SuspicionThreshold {
 public:
  explicit SuspicionThreshold(io::Nanos election_timeout) : election_timeout_(election_timeout) {}

  void on_outage_ended(io::Nanos now, io::Nanos length);
  // The silence that is required in addition to the HostMonitor's evidence, from 0 to the election timeout.
  io::Nanos value(io::Nanos now) const;
  // No silence reaches the highest threshold, which leaves the decision to Raft's randomized election timeout.
  bool is_reached(io::Nanos now, io::Nanos silence) const {
    return value(now) < election_timeout_ && silence >= value(now);
  }

 private:
  io::Nanos election_timeout_;
  io::Nanos value_ = 0;
  io::Nanos last_outage_ = 0;
};

}  // namespace fairlead::peer
