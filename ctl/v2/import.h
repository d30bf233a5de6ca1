// Registers `import v2`, which writes a v2 dump into the v3 keyspace. It is a v3 command.
#pragma once

#include "ctl/cli/command.h"

namespace fairlead::ctl::v2 {

void add_import_verb(Command& root);

}  // namespace fairlead::ctl::v2
