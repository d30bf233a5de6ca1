// Serves the `log` subresource of pods for `kubectl logs`. Thread-safe.
#pragma once

#include "operator/apiserver/http_front.h"
#include "operator/local/node.h"

namespace fairlead::local {

Result<apisim::HttpAnswer> pod_logs(const apisim::Server& server, const Node& node, const apisim::HttpRequest& request);

}  // namespace fairlead::local
