// What this operator adds to clusters that do not say it themselves: its flags.
#pragma once

#include <string>
#include <vector>

namespace fairlead::ops {

struct Defaults {
  std::string image = "localhost/fairlead:dev";  // of the servers
  std::string cluster_domain = "cluster.local";  // what the names of Services end with
  std::vector<std::string> image_pull_secrets;   // Secrets of the cluster's namespace, for its pods
  std::string lease = {};  // NAMESPACE/NAME of the operator's Lease; empty without leader election
};

// By resolv.conf(5) of a pod, whose search list has "svc.DOMAIN"; elsewhere "cluster.local".
std::string cluster_domain_of(const std::string& resolv_conf);

}  // namespace fairlead::ops
