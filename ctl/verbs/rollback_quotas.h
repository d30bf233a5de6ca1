// Checks before the first write of a rollback that no quota would stop it halfway.
#pragma once

#include <span>
#include <string>

#include "ctl/client/changes.h"
#include "ctl/client/client.h"

namespace fairlead::ctl {

// Says which quota has no room for the changes, or returns "". It cannot know the writes of other clients, or a quota
// on a prefix that the user may not read.
std::string find_exceeded_quota(Client& client, std::span<const Change> changes);

}  // namespace fairlead::ctl
