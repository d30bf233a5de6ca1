// Checks a simulated history of the v2 API. Every change and every response carries an index, which defines the order.
// The checker replays the applied changes through a model and verifies that:
//   - each index belongs to one change, made by one operation or by an expiry that was due;
//   - an operation of unknown outcome took effect once or never, and a refused one never;
//   - every response, including a failed compare, matches the model at the response's index;
//   - a write or quorum read is ordered after every change that was observed before it was sent;
//   - a change's timestamp is from its leader's clock, between the sending of the request and the first observation;
//   - a watcher saw each event from its waitIndex on, once and in order, unless those events were already discarded;
//   - no write succeeds until all members support v2, and the error names the required format version (feature level);
//   - in the end every member lists the model's tree, and nothing in it has a TTL.
// It returns a description of the first violation, or "" if there is none.
#pragma once

#include <string>

#include "server/sim/v2_evidence.h"

namespace fairlead::sim::v2 {

std::string check_evidence(const Evidence& evidence);

}  // namespace fairlead::sim::v2
