// Waits for an object to reach a state. It polls, so it needs only the get permission and survives API server restarts.
#pragma once

#include <functional>

#include "operator/kubectl/target.h"

namespace fairlead::kubectl {

struct Progress {
  bool done = false;
  std::string text;  // Printed whenever it changes. It is empty until the operator has reacted.
};
using Check = std::function<Result<Progress>(const Json& object)>;

// Returns kOk or kTimeout, and keeps `object` up to date. Fails if `check` fails, or if the object was deleted or
// cannot be read.
Result<Exit> wait_for(kube::Api& api, const Gvr& gvr, Json& object, std::chrono::nanoseconds timeout,
                      const Check& check);

// Returns a kubectl argument such as "fairleadbackup/NAME".
std::string reference(const Gvr& gvr, const Json& object);

}  // namespace fairlead::kubectl
