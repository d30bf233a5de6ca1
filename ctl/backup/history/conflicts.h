// Finds different data on one timeline. A disk that was cloned or reverted keeps its timeline, so two histories then share
// the same ID and the same revision numbers, and their branch point is unknown.
#pragma once

#include <vector>

#include "ctl/backup/history/inventory.h"

namespace fairlead::history {

// Returns whether `later` was certainly confirmed after `earlier` was stored, and yet has a lower revision.
bool contradicts(const Item& later, const Item& earlier);

// Returns whether the cluster is known to have had other data since: an item contradicts this one, or an archiver has
// started a later epoch.
bool was_superseded(const Inventory& inventory, const Item& item);
// Returns whether the item is on either side of such a conflict.
bool is_in_conflict(const Inventory& inventory, const Item& item);

// Returns whether the store cannot tell which data of the timeline is the latest: the item with the highest revision was
// superseded, or the newest generation is disputed. The former ends when the newest item has the highest revision again.
bool has_open_conflict(const Inventory& inventory, uint64_t timeline);
// Returns the items that may be the latest of one side, oldest first.
std::vector<size_t> sides_of_conflict(const Inventory& inventory, uint64_t timeline);

}  // namespace fairlead::history
