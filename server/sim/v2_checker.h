// Checks a simulated history of the v2 API. Every change and every response carries an index, which defines the order.
// The checker replays the applied changes through a model and verifies that:
//   - each index belongs to one change, made by one operation or by an expiry that was due;
//   - an operation with an unknown outcome took effect at most once, and a refused operation had no effect;
//   - every response, including a failed compare, matches the model at the response's index;
//   - a write or quorum read is ordered after every change that was observed before it was sent;
//   - the leader took a change's timestamp after the request was sent and before anyone observed the change;
//   - a watcher saw each event from its waitIndex on, once and in order, unless those events were already discarded;
//   - until all members support v2, writes fail with an error that names the required format version (feature level);
//   - at the end, every member has the same keys and directories as the model, and none of them has a TTL.
// It returns a description of the first violation, or "" if there is none.
#pragma once

#include <string>

#include "server/sim/v2_evidence.h"

namespace fairlead::sim::v2 {

std::string check_evidence(const Evidence& evidence);

}  // namespace fairlead::sim::v2
