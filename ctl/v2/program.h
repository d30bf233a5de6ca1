// Registers the client's commands for etcd's v2 API, and dispatches a command line to the v2 or the v3 commands.
#pragma once

#include <string>
#include <vector>

#include "ctl/cli/command.h"

namespace fairlead::ctl::v2 {

void add_verbs(Command& root);  // adds the v2 commands and their global flags

// Runs a command line and returns the exit code. The argument "v2" before the command selects `v2`. ETCDCTL_API=2
// selects it for commands that only v2 has, and also for shared commands if the program is invoked as etcdctl.
int execute(Command& v2, Command& v3, std::vector<std::string> words);

}  // namespace fairlead::ctl::v2
