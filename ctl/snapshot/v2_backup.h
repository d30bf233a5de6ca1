// `etcdctl backup` of the v2 API: a data directory, ours or etcd's, becomes that of a new cluster with one member.
#pragma once

#include <string>
#include <vector>

namespace fairlead::ctl {

// `args` are those behind the verb. Returns the exit code.
int run_v2_backup(const std::vector<std::string>& args);

}  // namespace fairlead::ctl
