// Kubernetes' controller of Jobs, for Jobs of one pod at a time with restartPolicy Never.
//
// Done: backoffLimit with its doubling delay, activeDeadlineSeconds, rules of a podFailurePolicy that fail the Job on
// exit codes, the conditions Complete and Failed. Not done: a pod that is deleted does not count as a failure.
#pragma once

#include "operator/apiserver/server.h"

namespace fairlead::apisim {

// One pass over all Jobs; the number of objects that it changed.
size_t run_jobs(Server& server);

}  // namespace fairlead::apisim
