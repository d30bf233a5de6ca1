// Registers the client's commands for etcd's v2 API, and dispatches a command line to the v2 or the v3 commands.
#pragma once

#include <string>
#include <vector>

#include "ctl/cli/command.h"

namespace fairlead::ctl::v2 {

void add_verbs(Command& root);  // adds the v2 commands and their global flags

// Runs a command line and returns the exit code. `v2` and `v3` are the root commands of the two APIs. The v2 API is
// used if the word "v2" precedes the command. With ETCDCTL_API=2, commands that exist only in v2 need no such word, and
// commands that exist in both APIs use v2 if the program is invoked as etcdctl.
int execute(Command& v2, Command& v3, std::vector<std::string> words);

}  // namespace fairlead::ctl::v2
