// Groups the backups of an inventory into stages, for the choice of a history and for retention.
#pragma once

#include "ctl/backup/history/history.h"

namespace fairlead::archive {

using ItemFilter = std::function<bool(const Item&)>;

Stage stage_of(const Inventory& inventory, uint64_t timeline, const ItemFilter& filter);
// Returns one stage for each timeline of the line, the newest first.
std::vector<Stage> stages_of_line(const Inventory& inventory, const state::Ancestry& line);
void drop_reverted(const Inventory& inventory, Stage& stage);
// Returns the complete item with the highest revision. Of several, it returns the last.
std::optional<size_t> most_advanced(const Inventory& inventory, const ItemFilter& filter);

}  // namespace fairlead::archive
