// The list of timelines that replication keeps since feature level 7. It has only the promotions and quorum recoveries, no
// times, and does not reach back across a restore. Below feature level 8, and for etcd, it is all that is known.
#pragma once

#include <span>

#include "base/timeline/ancestry.h"

namespace fairlead {

struct ReplicationTimeline {
  uint64_t id = 0;
  int64_t branch_revision = 0;
  bool forced = false;
};

// Makes `ancestry` end with `timelines`. It keeps what it has about them, and starts over if they are unrelated to it.
void align_ancestry(Ancestry& ancestry, std::span<const ReplicationTimeline> timelines);

}  // namespace fairlead
