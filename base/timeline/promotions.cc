#include "base/timeline/promotions.h"

#include <algorithm>

namespace fairlead {

void align_ancestry(Ancestry& ancestry, std::span<const ReplicationTimeline> timelines) {
  if (timelines.empty()) return;
  const auto position = [&] { return std::ranges::find(timelines, ancestry.timeline(), &ReplicationTimeline::id); };
  while (!ancestry.empty() && position() == timelines.end()) ancestry = ancestry.of_parent();
  for (auto t = ancestry.empty() ? timelines.begin() : position() + 1; t != timelines.end(); ++t) {
    const Origin promotion = t->forced ? Origin::kForcedPromotion : Origin::kSwitchover;
    const Origin origin = t->branch_revision == 0 ? Origin::kUnknown : promotion;
    ancestry.add({t->id, origin, t->branch_revision, t->branch_revision});
  }
}

}  // namespace fairlead
