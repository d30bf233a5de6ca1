// Converts an ancestry to and from a repeated field of fairleadpb.Branch. These are templates, so that this folder does not
// depend on Protocol Buffers.
#pragma once

#include <vector>

#include "base/timeline/promotions.h"

namespace fairlead {

template <typename BranchMessages>
Ancestry ancestry_from_messages(const BranchMessages& messages) {
  Ancestry ancestry;
  for (const auto& b : messages)
    ancestry.add({b.id(), static_cast<Origin>(b.origin()), b.branch_revision(), b.start_revision(), b.began_ms()});
  return ancestry;
}

// Returns all that a fairleadpb.ReplicationStatus shows of the cluster's ancestry, at any feature level.
template <typename StatusMessage>
Ancestry ancestry_from_status(const StatusMessage& status) {
  Ancestry ancestry = ancestry_from_messages(status.ancestry());
  std::vector<ReplicationTimeline> timelines;
  for (const auto& t : status.timelines()) timelines.push_back({t.id(), t.branch_revision(), t.forced()});
  align_ancestry(ancestry, timelines);
  return ancestry;
}

template <typename BranchMessages>
void add_branch_messages(const Ancestry& ancestry, BranchMessages& messages) {
  for (const Branch& branch : ancestry.branches()) {
    auto& added = *messages.Add();
    added.set_id(branch.id);
    added.set_origin(static_cast<decltype(added.origin())>(branch.origin));
    added.set_branch_revision(branch.branch_revision);
    added.set_start_revision(branch.start_revision);
    added.set_began_ms(branch.began_ms);
  }
}

}  // namespace fairlead
