// Operator-wide defaults for clusters, set by command-line flags.
#pragma once

#include <string>
#include <vector>

namespace fairlead::ops {

struct Defaults {
  std::string image = "localhost/fairlead:dev";  // server image
  std::string cluster_domain = "cluster.local";  // DNS suffix of Services
  std::vector<std::string> image_pull_secrets;   // names of Secrets in the cluster's namespace
  std::string lease = {};  // NAMESPACE/NAME of the operator's Lease; empty without leader election
};

// Returns DOMAIN if the search list of resolv.conf(5) contains "svc.DOMAIN", and otherwise "cluster.local".
std::string cluster_domain_of(const std::string& resolv_conf);

}  // namespace fairlead::ops
