// Classifies the data that a cluster could start with for data_table.h, and restarts members on retained volumes.
#pragma once

#include "operator/plan/data/data_table.h"
#include "operator/plan/round.h"

namespace fairlead::plan {

DataChoice data_choice(const Observed& o);  // for a cluster that has no members, or has lost all data
bool handle_retained_volumes(Round& r);     // Returns true if it has resumed on them, or recorded a Block.

}  // namespace fairlead::plan
