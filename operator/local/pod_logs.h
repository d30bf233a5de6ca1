// The subresource `log` of pods, for `kubectl logs`. Threads: any.
#pragma once

#include "operator/apiserver/http_front.h"
#include "operator/local/node.h"

namespace fairlead::local {

Result<apisim::HttpAnswer> pod_logs(const apisim::Server& server, const Node& node, const apisim::HttpRequest& request);

}  // namespace fairlead::local
