// Groups and orders the items of an inventory.
#pragma once

#include <functional>
#include <optional>

#include "ctl/backup/history/inventory.h"

namespace fairlead::history {

// Backups that may be compared with each other: those of one timeline, or those of unknown ancestry.
struct Stage {
  uint64_t timeline = 0;  // 0 for backups of unknown ancestry, which are ordered by time
  int64_t revision_max = Ancestry::kNoLimit;
  std::vector<size_t> generations = {};  // indexes of items, in their order
  std::vector<size_t> snapshots = {};    // the best first
  // For the user: what to know if the data comes from this stage, and what to do if it lacks the requested point.
  std::string warning = {}, note = {}, advice = {};

  void add_warning(const std::string& text);
};

using ItemFilter = std::function<bool(const Item&)>;
inline ItemFilter on_timeline(uint64_t timeline) {
  return [timeline](const Item& item) { return item.timeline == timeline; };
}

Stage stage_of(const Inventory& inventory, uint64_t timeline, const ItemFilter& filter);
// Returns one stage for each timeline of the line, the newest first.
std::vector<Stage> stages_of_line(const Inventory& inventory, const Ancestry& line);
bool has_usable_item(const Inventory& inventory, const Stage& stage);

// These return a complete item, and the last one if several are equal.
std::optional<size_t> most_advanced(const Inventory& inventory, const ItemFilter& filter);  // by revision
std::optional<size_t> newest(const Inventory& inventory, const ItemFilter& filter);  // by time, unless it is outdated

}  // namespace fairlead::history
