// A Kubernetes API client whose token or client certificate comes from a credential plugin
// (client.authentication.k8s.io, v1 and v1beta1).
//
// The plugin runs before the first call, when its credential has expired, and after a 401, in which case the call is
// retried once. A login may be interactive, so only the timeout in subprocess.h limits it, not Request::timeout or a
// stop token. Plugin errors are kUnauthenticated and never quote the plugin's output. Thread-safe.
#pragma once

#include "operator/kube/http_api.h"

namespace fairlead::kube {

// Called by connect() if `config.exec` is set.
std::unique_ptr<Api> make_exec_api(const ConnectionConfig& config);

}  // namespace fairlead::kube
