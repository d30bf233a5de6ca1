// Nodes, as far as the placement of members depends on them. An operator for one namespace may not read them, and
// does without.
#pragma once

#include <string>

#include "operator/controller/observe.h"

namespace fairlead::ops {

inline bool is_out_of_reach(const Status& status) {
  return status.code() == Code::kNotFound || status.code() == Code::kPermissionDenied;
}

Status observe_nodes(kube::Api& api, View* view);  // after the pods

// The node that a PersistentVolume is tied to, if that node does not exist. Otherwise empty.
Result<std::string> deleted_node_of(kube::Api& api, const kube::Json& volume);

}  // namespace fairlead::ops
