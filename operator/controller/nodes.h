// Reads the nodes that matter for member placement. A View holds everything that one reconciliation has read. A
// namespace-scoped operator lacks the permission to read nodes, and works without them.
#pragma once

#include <string>

#include "operator/controller/observe.h"

namespace fairlead::ops {

inline bool is_missing_or_forbidden(const Status& status) {
  return status.code() == Code::kNotFound || status.code() == Code::kPermissionDenied;
}

Status observe_nodes(kube::Api& api, View* view);  // Adds nodes to `view`. Call after the pods have been read.

// If the PersistentVolume is tied to a node that no longer exists, returns the node's name. Otherwise returns "".
Result<std::string> deleted_node_of(kube::Api& api, const kube::Json& volume);

}  // namespace fairlead::ops
