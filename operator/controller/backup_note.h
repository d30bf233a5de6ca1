// The note in a backup's manifest, which has the parts of the journal that must outlive the FairleadCluster.
#pragma once

#include <string>

#include "operator/plan/observed.h"

namespace fairlead::ops {

// Returns an empty string if there is nothing to record.
std::string backup_note(const plan::Journal& journal);
// Sets the Job's `restore_ids` and `missing`. A note that a user has written is ignored.
void read_backup_note(const std::string& note, plan::Job* job);

}  // namespace fairlead::ops
