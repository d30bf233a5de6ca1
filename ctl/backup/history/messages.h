// Describes histories with what a person needs to choose between them.
#pragma once

#include <string>
#include <vector>

#include "ctl/backup/history/inventory.h"

namespace fairlead::history {

inline const std::string kUnknownAncestry =
    "this backup was chosen by its time. It does not record its ancestry, because it comes from etcd, from an older "
    "release, or through a gRPC proxy";

// Returns the timeline's ID, its origin, the span of its backups, and the revision and the number of keys of the last one.
// That backup's URL is left out where the user has asked for an earlier point.
std::string describe_timeline(const Inventory& inventory, uint64_t timeline, bool with_url = true);
// Returns why the timeline has ended, or what has kept it from ending, beginning with "; ". It may be empty.
std::string describe_ending(const Inventory& inventory, uint64_t timeline);
std::string describe_item(const Item& item);  // in parentheses, without its URL

// These return a refusal that lists the choices.
Status choose_a_timeline(const Inventory& inventory, const std::string& problem, const std::vector<uint64_t>& choices,
                         bool with_urls = true);
Status choose_a_url(const Inventory& inventory, const std::string& problem, const std::vector<size_t>& items);

}  // namespace fairlead::history
