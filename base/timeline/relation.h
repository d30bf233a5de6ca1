// Compares the data of two clusters or backups by their timelines and revisions.
#pragma once

#include <cstdint>

#include "base/timeline/ancestry.h"

namespace fairlead {

struct DataPosition {
  Ancestry ancestry;
  int64_t revision = 0;
};

// How some data relates to other data.
enum class Relation : uint8_t {
  kUnknown,    // One of them has no timeline.
  kEqual,      // They are at the same revision of the same timeline.
  kAhead,      // It has all writes of the other, and has continued from there.
  kBehind,     // The other has all of its writes, and has continued on the same timeline or as test data.
  kReplaced,   // The other has all of its writes, and has taken the place of its timeline.
  kDiverged,   // They have a common ancestor, but each has continued without the other.
  kUnrelated,  // They have no known common ancestor.
};
Relation relate(const DataPosition& data, const DataPosition& other);

// Returns whether `copy` has later writes that `data` has lost by accident: with a reverted disk, or in quorum recoveries.
// A restore or a forced promotion gives up later writes on purpose, and does not count.
bool has_lost_writes_of(const DataPosition& data, const DataPosition& copy);

// Returns whether data in this relation is known to have writes that the other lacks.
inline bool has_other_writes(Relation relation) {
  return relation == Relation::kAhead || relation == Relation::kDiverged || relation == Relation::kUnrelated;
}

}  // namespace fairlead
