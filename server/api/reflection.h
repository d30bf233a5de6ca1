// gRPC server reflection, so that tools such as grpcurl work without .proto files. etcd does not offer it. It exposes
// only the public protocol.
#pragma once

#include "server/net/router.h"

namespace fairlead::api {

void add_reflection_routes(net::Router& router);

}  // namespace fairlead::api
