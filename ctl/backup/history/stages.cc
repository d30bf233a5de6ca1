#include "ctl/backup/history/stages.h"

#include <algorithm>

#include "base/planted.h"
#include "base/text.h"

namespace fairlead::archive {

Stage stage_of(const Inventory& inventory, uint64_t timeline, const ItemFilter& filter) {
  Stage stage{timeline};
  for (size_t i = 0; i < inventory.items.size(); ++i)
    if (const Item& item = inventory.items[i]; filter(item))
      (item.snapshot ? stage.snapshots : stage.generations).push_back(i);
  // On one timeline a higher revision is later, whatever the clocks say.
  const bool by_revision = timeline != 0 && !PLANTED(kLatestByClock);
  std::ranges::stable_sort(stage.snapshots, std::greater(), [&](size_t i) {
    const Item& item = inventory.items[i];
    return std::tuple(by_revision ? item.last_revision : 0, by_revision && item.primary, item.last_ms,
                      item.last_revision);
  });
  return stage;
}

std::vector<Stage> stages_of_line(const Inventory& inventory, const state::Ancestry& line) {
  std::vector<Stage> stages;
  int64_t limit = INT64_MAX;
  for (auto branch = line.rbegin(); branch != line.rend(); ++branch) {
    Stage& stage = stages.emplace_back(stage_of(inventory, branch->id, [&](const Item& item) {
      return item.timeline == branch->id && item.first_revision <= limit;
    }));
    stage.revision_max = limit;
    if (branch != line.rbegin())
      stage.warning = "timeline " + hex(line.back().id) + " has no usable backup of its own, so its ancestor " +
                      hex(branch->id) + " is used up to revision " + std::to_string(limit) + ", where they branched";
    if (!PLANTED(kAncestorBeyondBranch)) limit = std::min(limit, branch->branch_revision);
  }
  return stages;
}

void drop_reverted(const Inventory& inventory, Stage& stage) {
  for (std::vector<size_t>* indexes : {&stage.generations, &stage.snapshots})
    std::erase_if(*indexes, [&](size_t i) { return inventory.was_reverted(inventory.items[i]); });
}

std::optional<size_t> most_advanced(const Inventory& inventory, const ItemFilter& filter) {
  std::optional<size_t> best;
  for (size_t i = 0; i < inventory.items.size(); ++i)
    if (const Item& item = inventory.items[i];
        item.complete && filter(item) && (!best || item.last_revision >= inventory.items[*best].last_revision))
      best = i;
  return best;
}

}  // namespace fairlead::archive
