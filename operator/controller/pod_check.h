// Checks whether the API server accepts the pods built from the spec (rule 44 in operator/plan/README.md).
#pragma once

#include <string>
#include <vector>

#include "operator/controller/observe.h"

namespace fairlead::ops {

// During a rollout, creates one new pod as a dry run. Also finds fields of spec.scheduling that Kubernetes has dropped
// from existing pods. Records both results in view->observed, from which the operator chooses its next action. `pods`
// must be in the same order as view->observed.pods.
Status check_pods(kube::Api& api, const std::vector<kube::Json>& pods, View* view);

// A dry run can exceed a ResourceQuota because both the new pod and the old pod count. Returns true if `rejection`
// comes from a quota that would admit the new pod after `old_pod` is deleted.
bool fits_quota_without(const std::string& rejection, const kube::Json& old_pod);

double thousandths(
    std::string quantity);  // Parses a quantity such as "250m" or "1Gi". It returns 0 for an invalid one.

}  // namespace fairlead::ops
