// What a round of a reconciler tells the work queue.
#pragma once

#include <cstdint>
#include <string>

#include "base/status.h"

namespace fairlead::ops {

struct Outcome {
  Status status;            // an error: retry with backoff
  int64_t again_in_ms = 0;  // look again after this long; 0: at once; -1: not at all (the cluster is gone)
  bool acted = false;
  std::string action;  // name of the action taken or tried; empty: none
};

// Refused by the API server: repeating cannot help until somebody changes something (a quota, a policy, a permission).
inline bool is_refusal(const Status& status) {
  return status.code() == Code::kInvalidArgument || status.code() == Code::kPermissionDenied;
}

}  // namespace fairlead::ops
