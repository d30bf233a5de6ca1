#include "ctl/backup/history/stages.h"

#include <algorithm>
#include <tuple>

#include "base/planted.h"

namespace fairlead::history {
namespace {

// On one timeline a higher revision is later, whatever the clocks say.
void sort_snapshots(const Inventory& inventory, Stage& stage) {
  const bool by_revision = stage.timeline != 0 && !PLANTED(kLatestByClock);
  std::map<size_t, std::tuple<int64_t, bool, int64_t, int64_t>> ranks;
  for (const size_t i : stage.snapshots) {
    const Item& item = inventory.item(i);
    const bool preferred = stage.timeline != 0 ? item.confirmed : !inventory.is_outdated(item);
    ranks[i] = {by_revision ? item.last_revision : 0, preferred, item.last_ms, item.last_revision};
  }
  std::ranges::stable_sort(stage.snapshots, std::greater(), [&](size_t i) { return ranks.at(i); });
}

template <typename Rank>
std::optional<size_t> highest(const Inventory& inventory, const ItemFilter& filter, const Rank& rank) {
  std::optional<size_t> best;
  for (size_t i = 0; i < inventory.items().size(); ++i)
    if (const Item& item = inventory.item(i);
        item.complete && (!best || rank(item) >= rank(inventory.item(*best))) && filter(item))
      best = i;
  return best;
}

}  // namespace

void Stage::add_warning(const std::string& text) {
  if (!text.empty()) warning += (warning.empty() ? "" : "; ") + text;
}

Stage stage_of(const Inventory& inventory, uint64_t timeline, const ItemFilter& filter) {
  Stage stage{timeline};
  for (size_t i = 0; i < inventory.items().size(); ++i)
    if (const Item& item = inventory.item(i); filter(item))
      (item.snapshot ? stage.snapshots : stage.generations).push_back(i);
  sort_snapshots(inventory, stage);
  return stage;
}

std::vector<Stage> stages_of_line(const Inventory& inventory, const Ancestry& line) {
  std::vector<Stage> stages;
  for (Ancestry rest = line; !rest.empty(); rest = rest.of_parent()) {
    const uint64_t timeline = rest.timeline();
    const int64_t limit = line.last_revision_of(timeline);
    const auto is_in_line = [&](const Item& item) { return item.timeline == timeline && item.first_revision <= limit; };
    stages.emplace_back(stage_of(inventory, timeline, is_in_line)).revision_max = limit;
  }
  return stages;
}

bool has_usable_item(const Inventory& inventory, const Stage& stage) {
  const auto is_usable = [&](size_t i) { return inventory.item(i).is_usable(); };
  return std::ranges::any_of(stage.generations, is_usable) || std::ranges::any_of(stage.snapshots, is_usable);
}

std::optional<size_t> most_advanced(const Inventory& inventory, const ItemFilter& filter) {
  return highest(inventory, filter, [](const Item& item) { return item.last_revision; });
}

std::optional<size_t> newest(const Inventory& inventory, const ItemFilter& filter) {
  return highest(
      inventory, [&](const Item& item) { return filter(item) && !inventory.is_outdated(item); },
      [](const Item& item) { return std::pair(item.last_ms, item.last_revision); });
}

}  // namespace fairlead::history
