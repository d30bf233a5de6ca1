// Registers `fairleadctl import v2`, which reads a JSON dump of etcd v2 keys and writes them through the v3 API.
#pragma once

#include "ctl/cli/command.h"

namespace fairlead::ctl::v2 {

void add_import_verb(Command& root);

}  // namespace fairlead::ctl::v2
