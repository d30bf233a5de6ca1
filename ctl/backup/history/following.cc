// Chooses the timeline that a follower of an archive reads. It moves on after a switchover, and after a failover once the
// parent has ended. It never moves to a restored cluster or to test data.
#include <algorithm>

#include "base/planted.h"
#include "ctl/backup/history/choice.h"
#include "ctl/backup/history/endings.h"

namespace fairlead::history {
namespace {

bool may_enter(const Inventory& inventory, const Ancestry& child) {
  const Origin origin = child.own().origin;
  const bool is_failover = origin == Origin::kForcedPromotion || origin == Origin::kQuorumRecovery;
  return origin == Origin::kSwitchover || (is_failover && has_ended(inventory, child.parent())) ||
         PLANTED(kFollowerTakesNewest);
}

// Returns the number of timelines that the standby must enter to reach `line`, or nothing if it may not.
std::optional<size_t> steps_to(const Inventory& inventory, uint64_t standby, Ancestry line) {
  if (!line.includes(standby)) return std::nullopt;
  size_t steps = 0;
  for (; line.timeline() != standby; line = line.of_parent(), ++steps)
    if (!may_enter(inventory, line)) return std::nullopt;
  return steps;
}

}  // namespace

uint64_t timeline_to_follow(const Inventory& inventory, uint64_t standby) {
  uint64_t found = 0;
  size_t steps_max = 0;
  for (const Item& item : inventory.items()) {
    if (item.snapshot || !item.is_usable()) continue;
    const std::optional<size_t> steps = steps_to(inventory, standby, inventory.ancestry(item.timeline));
    if (!steps || *steps < steps_max) continue;
    found = item.timeline;
    steps_max = *steps;
  }
  return found;
}

}  // namespace fairlead::history
