// Registers the commands of the v2 API.
#pragma once

#include "ctl/cli/command.h"

namespace fairlead::ctl::v2 {

void add_key_verbs(Command& root);     // get, ls, set, mk, rm, watch and related commands
void add_member_verbs(Command& root);  // member, cluster-health
void add_auth_verbs(Command& root);    // auth, user, role

}  // namespace fairlead::ctl::v2
