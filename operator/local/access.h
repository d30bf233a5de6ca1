// Restricts local mode's simulated Kubernetes API server to the same user and root, and rejects browsers. kubectl sends
// no credentials over plain HTTP, so the owner of the connection is looked up in /proc/net. Thread-safe.
#pragma once

#include <string>

#include "operator/apiserver/http_front.h"

namespace fairlead::local {

// A request with `token` skips the lookup. The token is in the kubeconfig, which only the user can read.
Status check_access(const apisim::HttpRequest& request, const std::string& token);

}  // namespace fairlead::local
