// gRPC server reflection, so that tools such as grpcurl need no files of ours. etcd has none; it gives away nothing but
// the public protocol.
#pragma once

#include "server/net/router.h"

namespace fairlead::api {

void add_reflection_routes(net::Router& router);

}  // namespace fairlead::api
