// Finds flags that are empty or have no effect, usually because a variable in a script is not set.
#pragma once

#include "ctl/cli/command.h"

namespace fairlead::ctl {

// Exits if ignoring such a flag would weaken security or change which data the command affects; warns otherwise.
void check_ignored_flags(const Context& context);

}  // namespace fairlead::ctl
