// The commands replicate, switchover and promote.
#pragma once

#include "ctl/cli/command.h"

namespace fairlead::ctl {

void add_replication_verbs(Command& root);

}  // namespace fairlead::ctl
