// What the API server makes of the pods that the spec asks for (rule 44).
#pragma once

#include <string>
#include <vector>

#include "operator/controller/observe.h"

namespace fairlead::ops {

// During a rollout, dry-runs one new pod. Also finds fields of spec.scheduling that Kubernetes has dropped.
// `pods` are in the order of view->observed.pods.
Status check_pods(kube::Api& api, const std::vector<kube::Json>& pods, View* view);

// A ResourceQuota counts the dry run on top of the pod that it would replace. True if `rejection` is of a quota that
// has enough room once `old_pod` is gone.
bool fits_quota_without(const std::string& rejection, const kube::Json& old_pod);

}  // namespace fairlead::ops
