// grpc.health.v1.Health, the probe of gRPC's own balancers. As in etcd there is one service, "": the server as a whole.
// It serves from the moment it listens until it stops.
#pragma once

#include "server/net/router.h"

namespace fairlead::api {

void add_health_routes(net::Router& router);

}  // namespace fairlead::api
