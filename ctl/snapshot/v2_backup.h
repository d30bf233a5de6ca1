// Implements v2's `etcdctl backup`, which copies a Fairlead or etcd data directory for a new single-member cluster.
#pragma once

#include "ctl/cli/command.h"

namespace fairlead::ctl {

void run_v2_backup(Context& c);

}  // namespace fairlead::ctl
