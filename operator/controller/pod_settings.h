// Applies a FairleadCluster's spec.pods and spec.jobs to the pods of its members and Jobs.
#pragma once

#include "operator/kube/object.h"

namespace fairlead::ops {

// Returns the pod's securityContext. `pods` is spec.pods.
kube::Json pod_security_context(const kube::Json& pods);

// Applies `settings` to a pod or pod template. On conflict, the operator's labels and annotations take precedence, but
// the user's environment variables override the operator's.
void apply_pod_settings(const kube::Json& settings, kube::Json& pod);

}  // namespace fairlead::ops
