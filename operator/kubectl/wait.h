// Waits for an object to reach a state. It polls, so that the right to get is enough and an API server may restart.
#pragma once

#include <functional>

#include "operator/kubectl/target.h"

namespace fairlead::kubectl {

struct Progress {
  bool done = false;
  std::string text;  // printed whenever it changes; empty: the operator has not reacted yet
};
using Check = std::function<Result<Progress>(const Json& object)>;

// kOk or kTimeout; `object` is kept up to date. An error: that of `check`, or the object is gone or cannot be read.
Result<Exit> wait_for(kube::Api& api, const Gvr& gvr, Json& object, std::chrono::nanoseconds timeout,
                      const Check& check);

// "fairleadbackup/NAME", as kubectl takes it.
std::string reference(const Gvr& gvr, const Json& object);

}  // namespace fairlead::kubectl
