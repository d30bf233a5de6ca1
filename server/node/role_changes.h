// Proposes changes of the cluster's replication role and the batches of a standby, and reports when the role changes.
#pragma once

#include <functional>
#include <utility>

#include "server/node/proposals.h"
#include "server/node/replica.h"
#include "server/node/space_monitor.h"

namespace fairlead::node {

class RoleChanges {
 public:
  RoleChanges(Replica& replica, Proposals& proposals, SpaceMonitor& space)
      : replica_(replica), proposals_(proposals), space_(space) {}

  Status check_feature_level() const;
  // The feature level must be high enough for these.
  void change(state::RoleChange change, Done done, CallActive active = {});
  void apply_batch(const state::BatchEntry& entry, Done done, CallActive active = {});

  // The listener runs when the role or the timeline changes, and when seeding starts or ends.
  void set_listener(std::function<void()> listener) { listener_ = std::move(listener); }
  bool on_state_changed();  // returns whether that happened

  // Both are 0 unless the cluster is a standby.
  int64_t lag_revisions() const;
  int64_t lag_ms() const;

 private:
  struct Mode {
    state::ClusterRole role = state::ClusterRole::kPrimary;
    bool seeding = false;
    uint64_t promotion = 0;  // the timeline, except for the first one, which changes nothing for clients
    bool operator==(const Mode&) const = default;
  };

  Replica& replica_;
  Proposals& proposals_;
  SpaceMonitor& space_;
  Mode mode_;
  std::function<void()> listener_;
};

}  // namespace fairlead::node
