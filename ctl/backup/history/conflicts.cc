#include "ctl/backup/history/conflicts.h"

#include <algorithm>
#include <map>
#include <set>

#include "base/planted.h"
#include "ctl/backup/history/stages.h"

namespace fairlead::history {
namespace {

bool has_later_epoch(const Item& later, const Item& earlier) {
  return !later.snapshot && !earlier.snapshot && earlier.complete && later.epoch > earlier.epoch;
}

// Normally the writer's clock and the store's must agree. The store's has whole seconds, and says nothing about an item that arrived long after its
// date, as in a copy of the store. Then the dates alone count, if they are far enough apart.
bool was_confirmed_after(const Item& later, const Item& earlier) {
  if (!later.confirmed || later.broken) return false;
  const bool by_store = later.last_ms >= (earlier.stored_at + 1) * 1000 && later.stored_at > earlier.stored_at;
  const bool arrived_late = later.stored_at * 1000 > later.last_ms + kClockToleranceMs;
  return by_store || (arrived_late && later.last_ms > earlier.last_ms + kClockToleranceMs);
}

}  // namespace

bool contradicts(const Item& later, const Item& earlier) {
  if (later.last_revision >= earlier.last_revision || later.last_revision == 0 || later.timeline != earlier.timeline ||
      later.timeline == 0 || PLANTED(kConflictIgnored))
    return false;
  return has_later_epoch(later, earlier) || was_confirmed_after(later, earlier);
}

bool was_superseded(const Inventory& inventory, const Item& item) {
  return std::ranges::any_of(inventory.items(), [&](const Item& later) {
    return contradicts(later, item) ||
           (later.timeline == item.timeline && has_later_epoch(later, item) && !PLANTED(kConflictIgnored));
  });
}

bool is_in_conflict(const Inventory& inventory, const Item& item) {
  return was_superseded(inventory, item) ||
         std::ranges::any_of(inventory.items(), [&](const Item& earlier) { return contradicts(item, earlier); });
}

bool has_open_conflict(const Inventory& inventory, uint64_t timeline) {
  const Item* newest_generation = nullptr;
  for (const Item& item : inventory.items())
    if (item.timeline == timeline && !item.snapshot && item.complete) newest_generation = &item;
  if (newest_generation != nullptr && newest_generation->disputed) return true;
  const std::optional<size_t> best = most_advanced(inventory, on_timeline(timeline));
  return best && was_superseded(inventory, inventory.item(*best));
}

std::vector<size_t> sides_of_conflict(const Inventory& inventory, uint64_t timeline) {
  constexpr size_t kEpochsMax = 3;
  std::set<size_t> sides;
  std::map<uint64_t, size_t> last_of_epoch;
  for (const size_t i : stage_of(inventory, timeline, on_timeline(timeline)).generations)
    if (inventory.item(i).complete) last_of_epoch[inventory.item(i).epoch] = i;
  for (auto epoch = last_of_epoch.rbegin(); epoch != last_of_epoch.rend() && sides.size() < kEpochsMax; ++epoch)
    sides.insert(epoch->second);
  const ItemFilter is_confirmed = [&](const Item& item) {
    return item.timeline == timeline && item.snapshot && item.confirmed;
  };
  for (const std::optional<size_t> side : {most_advanced(inventory, on_timeline(timeline)),
                                           most_advanced(inventory, is_confirmed), newest(inventory, is_confirmed)})
    if (side) sides.insert(*side);
  std::vector<size_t> oldest_first(sides.begin(), sides.end());
  std::ranges::stable_sort(oldest_first, {}, [&](size_t i) { return inventory.item(i).last_ms; });
  return oldest_first;
}

}  // namespace fairlead::history
