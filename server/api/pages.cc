#include "server/api/pages.h"

#include "base/version.h"
#include "server/node/node.h"

namespace fairlead::api {

std::string version_body(const node::Node& node) {
  const std::string& version = node.state().cluster_version().version;
  return "{\"etcdserver\":\"" + std::string(kEtcdVersion) + "\",\"etcdcluster\":\"" +
         (version.empty() ? "not_decided" : version) + "\",\"storage\":\"" + (version.empty() ? "unknown" : version) +
         "\"}";
}

}  // namespace fairlead::api
