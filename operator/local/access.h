// Restricts local mode's simulated Kubernetes API server to the same user and root, and rejects browsers. kubectl sends
// no credentials over plain HTTP, so the owner of the connection is looked up in /proc/net. Thread-safe.
#pragma once

#include <string>

#include "operator/apiserver/http_front.h"

namespace fairlead::local {

// A request that carries `token` is accepted without the lookup. Only the user can read the kubeconfig that holds it.
Status check_access(const apisim::HttpRequest& request, const std::string& token);

}  // namespace fairlead::local
