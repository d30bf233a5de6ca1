// A Job controller for Jobs that run one pod at a time with restartPolicy Never.
//
// It implements backoffLimit with exponential backoff, activeDeadlineSeconds, podFailurePolicy rules that fail the Job
// on exit codes, and the conditions Complete and Failed. Unlike in Kubernetes, a deleted pod does not count as a
// failure.
#pragma once

#include "operator/apiserver/server.h"

namespace fairlead::apisim {

// Reconciles every Job once and returns the number of changed objects.
size_t run_jobs(Server& server);

}  // namespace fairlead::apisim
