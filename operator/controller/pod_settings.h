// Applies spec.pods and spec.jobs to the pods of members and Jobs.
#pragma once

#include "operator/kube/object.h"

namespace fairlead::ops {

// The pod's securityContext. `pods` is spec.pods.
kube::Json pod_security_context(const kube::Json& pods);

// Completes a pod or a pod template. The operator's labels and annotations win, and the user's variables do.
void apply_pod_settings(const kube::Json& settings, kube::Json& pod);

}  // namespace fairlead::ops
