// Prepares the backups in a store for retention. The user's rules apply to each line separately, so that the backups of one
// cluster never expire those of another. Some items are protected, whatever the rules say.
#pragma once

#include <map>
#include <string_view>
#include <vector>

#include "ctl/backup/history/inventory.h"

namespace fairlead::history {

enum class Protection : uint8_t {
  kLatest,    // A restore of its history would use it, or no current history has its writes.
  kConflict,  // It is on one side of a conflict, or from just before the revision went back.
  // These two take no place in any rule.
  kFutureDate,
  kRecentlyEnded,  // Its timeline ended less than a day ago, so the successor may still turn out to be a test copy.
};
std::string_view explain(Protection protection);

struct RetentionPlan {
  std::vector<std::vector<size_t>> lines;  // indexes of items, in their order
  std::map<size_t, Protection> protected_items;
};
// Covers either the snapshots or the generations.
RetentionPlan plan_retention(const Inventory& inventory, bool snapshots);

}  // namespace fairlead::history
