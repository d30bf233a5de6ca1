// Implements v2's `etcdctl backup`, which copies a Fairlead or etcd data directory for a new single-member cluster.
#pragma once

#include <string>
#include <vector>

namespace fairlead::ctl {

// `args` are those behind the verb. Returns the exit code.
int run_v2_backup(const std::vector<std::string>& args);

}  // namespace fairlead::ctl
