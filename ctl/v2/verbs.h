// Where each file hangs its verbs into the tree of ETCDCTL_API=2.
#pragma once

#include "ctl/cli/command.h"

namespace fairlead::ctl::v2 {

void add_key_verbs(Command& root);     // get, ls, set, mk, rm, watch and their kin
void add_member_verbs(Command& root);  // member, cluster-health
void add_auth_verbs(Command& root);    // auth, user, role

}  // namespace fairlead::ctl::v2
