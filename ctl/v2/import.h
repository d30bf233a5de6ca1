// import v2: writes a v2 dump into the v3 keyspace. It is a verb of the v3 tree.
#pragma once

#include "ctl/cli/command.h"

namespace fairlead::ctl::v2 {

void add_import_verb(Command& root);

}  // namespace fairlead::ctl::v2
