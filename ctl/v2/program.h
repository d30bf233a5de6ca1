// The program under ETCDCTL_API=2: its tree of verbs, and which lines are its own.
#pragma once

#include <string>
#include <vector>

#include "ctl/command.h"

namespace fairlead::ctl::v2 {

bool is_wanted();               // ETCDCTL_API is 2
void add_verbs(Command& root);  // with the global flags

// Runs a line of the tree `v2` if ETCDCTL_API is 2, else of the tree `v3`. Returns the exit code.
// A verb that only v3 has runs under ETCDCTL_API=2 as well, with a note. One that only v2 has says how to get it.
int execute(Command& v2, Command& v3, const std::vector<std::string>& words);

}  // namespace fairlead::ctl::v2
