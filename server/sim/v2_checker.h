// The judge of the v2 API. The witness of order is the index: every change has one, and every answer names the tree's.
// What the members applied is replayed through the model, and then:
//   - each index belongs to one change, made by one operation or by an expiry that was due;
//   - an operation of unknown outcome took effect once or never, and a refused one never;
//   - every answer is the model's at the answer's index, so a compare that failed did differ;
//   - a write or quorum read stands after everything that was known anywhere when it was asked;
//   - a stamp is from the clock of the leader that appended it, after the request and before the change was seen;
//   - a watcher saw each event from its index on, once and in order, or that index had left the history;
//   - no write succeeds below the feature level, and its refusal names the level;
//   - in the end every member lists the model's tree, and nothing in it has a TTL.
// Returns the first thing found wrong, in words; empty = nothing.
#pragma once

#include <string>

#include "server/sim/v2_evidence.h"

namespace fairlead::sim::v2 {

std::string check_evidence(const Evidence& evidence);

}  // namespace fairlead::sim::v2
