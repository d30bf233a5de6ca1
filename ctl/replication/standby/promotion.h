// Promotes a standby whose source is lost.
#pragma once

#include "ctl/stream/cluster.h"

namespace fairlead::replicator {

// A standby that is being seeded again first returns to its previous complete copy. The call can be repeated, and does
// nothing to a primary. `action` is FORCE_PROMOTE or DRILL.
Status force_promote(Environment& env, Connection& standby, RoleRequest::Action action, int64_t revision_bump);

}  // namespace fairlead::replicator
