// Registers `rollback`, which reverts the keys under a prefix to an earlier revision.
#pragma once

#include "ctl/cli/command.h"

namespace fairlead::ctl {

void add_rollback_verb(Command& root);

}  // namespace fairlead::ctl
