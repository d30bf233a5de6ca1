// A Kubernetes API client whose token or client certificate comes from a credential plugin
// (client.authentication.k8s.io, v1 and v1beta1).
//
// The plugin runs before the first call and whenever the credential has expired. After a 401, it runs again and the
// call is retried once. A login may be interactive, so Request::timeout and stop tokens do not interrupt the plugin;
// only the timeout in subprocess.h does. Plugin errors are kUnauthenticated and never quote its output. Thread-safe.
#pragma once

#include "operator/kube/http_api.h"

namespace fairlead::kube {

// Called by connect() if `config.exec` is set.
std::unique_ptr<Api> make_exec_api(const ConnectionConfig& config);

}  // namespace fairlead::kube
