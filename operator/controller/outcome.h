// The result of one reconciliation, which determines when the work queue runs the next one.
#pragma once

#include <cstdint>
#include <string>

#include "base/status.h"

namespace fairlead::ops {

struct Outcome {
  Status status;                 // Errors are retried with backoff.
  int64_t requeue_after_ms = 0;  // Requeue delay. It is -1 if the cluster no longer exists.
  bool acted = false;            // The reconciliation changed a Kubernetes object or the cluster.
  std::string action;            // name of the attempted action, if any
};

// True for API server rejections that persist until a quota, policy or permission is changed.
inline bool is_permanent_rejection(const Status& status) {
  return status.code() == Code::kInvalidArgument || status.code() == Code::kPermissionDenied;
}

}  // namespace fairlead::ops
