// Who may use the API server: programs of the same user and of root, but not a browser. kubectl sends no credentials
// over http, so the kernel is asked who owns the connection. Threads: any.
#pragma once

#include <string>

#include "operator/apiserver/http_front.h"

namespace fairlead::local {

// `token` is the kubeconfig's, which only the user can read. It saves the operator the look-up of its connection.
Status check_access(const apisim::HttpRequest& request, const std::string& token);

}  // namespace fairlead::local
