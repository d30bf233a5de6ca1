// The tree of the v2 verbs, and which lines are its own.
#pragma once

#include <string>
#include <vector>

#include "ctl/cli/command.h"

namespace fairlead::ctl::v2 {

void add_verbs(Command& root);  // with the global flags

// Runs a line of one of the trees. Returns the exit code.
// The word "v2" before the verb chooses `v2`. So does ETCDCTL_API=2: for the verbs that only v2 has, and under the name
// etcdctl also for those that both have.
int execute(Command& v2, Command& v3, std::vector<std::string> words);

}  // namespace fairlead::ctl::v2
