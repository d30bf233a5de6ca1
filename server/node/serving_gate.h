// While --fairlead-primary-gate-file is closed, this member does not serve as a primary. The gate concerns only this
// member, and has no effect on a standby or a demoted cluster.
#pragma once

#include "server/node/replica.h"

namespace fairlead::node {

class ServingGate {
 public:
  explicit ServingGate(const Replica& replica) : replica_(replica) {}

  void set_closed(bool closed) { is_closed_ = closed; }
  bool is_closed() const { return is_closed_; }
  Status check() const {
    if (!is_closed_ || !replica_.state().replication().primary()) return {};
    return unavailable("fairlead: this cluster does not serve clients until its role is confirmed")
        .with_reason("ROLE_GATED");
  }

 private:
  const Replica& replica_;
  bool is_closed_ = false;
};

}  // namespace fairlead::node
