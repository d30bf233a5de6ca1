// Keeps this member from serving as a primary: while --fairlead-primary-gate-file is closed, and with
// --fairlead-start-as-standby while the cluster is still empty. Both concern only this member, and have no effect on a
// standby or a demoted cluster.
#pragma once

#include "server/node/replica.h"

namespace fairlead::node {

class ServingGate {
 public:
  explicit ServingGate(const Replica& replica) : replica_(replica) {}

  void set_closed(bool closed) { is_closed_ = closed; }
  bool is_closed() const { return is_closed_; }  // by the gate file; nothing may expire meanwhile
  bool rejects_clients() const { return is_closed_ || awaits_source(); }
  Status check() const {
    if (!rejects_clients() || !replica_.state().replication().primary()) return {};
    return unavailable(is_closed_ ? "fairlead: this cluster does not serve clients until its role is confirmed"
                                  : "fairlead: this cluster is empty, and waits to become a standby because of "
                                    "--fairlead-start-as-standby; use the primary")
        .with_reason("ROLE_GATED");
  }

 private:
  // This follows from the replicated state, so the flag can stay set through restarts and promotions.
  bool awaits_source() const {
    if (!replica_.config.start_as_standby) return false;
    const state::State& state = replica_.state();
    return state.replication().primary() && state.replication().timelines.size() <= 1 && state.has_no_data();
  }

  const Replica& replica_;
  bool is_closed_ = false;
};

}  // namespace fairlead::node
