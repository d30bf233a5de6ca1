// Builds the overview page's data from a survey, with the checks of `fairleadctl doctor`.
#pragma once

#include "proto/console.pb.h"
#include "server/diagnosis/survey.h"

namespace fairlead::console {

fairleadpb::OverviewResponse make_overview(const diagnosis::Survey& survey, const diagnosis::Survey& earlier,
                                           int64_t unix_seconds);
// Removes the names of users, and the figures that depend on keys that a restricted user may not read.
void remove_details(fairleadpb::OverviewResponse& overview);

}  // namespace fairlead::console
