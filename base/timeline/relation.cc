#include "base/timeline/relation.h"

namespace fairlead {

Relation relate(const DataPosition& data, const DataPosition& other) {
  const uint64_t timeline = data.ancestry.timeline(), other_timeline = other.ancestry.timeline();
  if (timeline == 0 || other_timeline == 0) return Relation::kUnknown;
  if (timeline == other_timeline) {
    if (data.revision == other.revision) return Relation::kEqual;
    return data.revision > other.revision ? Relation::kAhead : Relation::kBehind;
  }
  if (other.ancestry.contains(timeline, data.revision))
    return other.ancestry.replacement_of(timeline) != nullptr ? Relation::kReplaced : Relation::kBehind;
  if (data.ancestry.contains(other_timeline, other.revision)) return Relation::kAhead;
  return data.ancestry.shares_a_timeline_with(other.ancestry) ? Relation::kDiverged : Relation::kUnrelated;
}

bool has_lost_writes_of(const DataPosition& data, const DataPosition& copy) {
  const uint64_t timeline = copy.ancestry.timeline();
  Ancestry line = data.ancestry;
  while (line.timeline() != timeline && line.parent() != 0 && line.own().origin == Origin::kQuorumRecovery)
    line = line.of_parent();
  if (line.timeline() != timeline) return false;
  return copy.revision >
         (data.ancestry.timeline() == timeline ? data.revision : data.ancestry.last_revision_of(timeline));
}

}  // namespace fairlead
