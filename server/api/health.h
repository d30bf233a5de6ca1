// The grpc.health.v1.Health service, which gRPC load balancers probe. As in etcd, the only service name is "", the
// entire server. It reports SERVING from the time the server listens until it shuts down.
#pragma once

#include "server/net/router.h"

namespace fairlead::api {

void add_health_routes(net::Router& router);

}  // namespace fairlead::api
