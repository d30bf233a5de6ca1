// rollback: writes a prefix back as it was at a revision.
#pragma once

#include "ctl/cli/command.h"

namespace fairlead::ctl {

void add_rollback_verb(Command& root);

}  // namespace fairlead::ctl
