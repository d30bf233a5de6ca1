// Promotes a standby whose source is lost.
#pragma once

#include "server/replicator/cluster.h"

namespace fairlead::replicator {

// A standby that is being seeded again first returns to its previous complete copy. The call can be repeated, and does
// nothing to a primary.
Status force_promote(Environment& env, Connection& standby, int64_t revision_bump);

}  // namespace fairlead::replicator
