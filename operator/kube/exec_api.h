// An Api whose token or client certificate comes from a credential plugin (client.authentication.k8s.io, v1 and
// v1beta1).
//
// The plugin runs before the first call, when its credential has expired, and after a 401; that call is then repeated
// once. A login takes as long as a person needs (subprocess.h has the limit): neither Request::timeout nor the stop
// token of a watch ends it. Errors of the plugin are kUnauthenticated, and never quote its output. Threads: any.
#pragma once

#include "operator/kube/http_api.h"

namespace fairlead::kube {

// For connect(), if `config.exec` is set.
std::unique_ptr<Api> make_exec_api(const ConnectionConfig& config);

}  // namespace fairlead::kube
