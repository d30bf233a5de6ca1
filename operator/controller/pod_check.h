// Checks whether the API server accepts the pods built from the spec (rule 44 in operator/plan/README.md).
#pragma once

#include <string>
#include <vector>

#include "operator/controller/observe.h"

namespace fairlead::ops {

// During a rollout, dry-runs one new pod. Also finds fields of spec.scheduling that Kubernetes has dropped. Records
// both in view->observed, from which the operator chooses its next action. `pods` is ordered like view->observed.pods.
Status check_pods(kube::Api& api, const std::vector<kube::Json>& pods, View* view);

// A ResourceQuota counts the dry run in addition to the pod that it would replace. Returns true if `rejection` comes
// from a quota that would admit the new pod after `old_pod` is deleted.
bool fits_quota_without(const std::string& rejection, const kube::Json& old_pod);

}  // namespace fairlead::ops
