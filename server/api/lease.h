// Implements etcd's Lease gRPC service.
#pragma once

#include "server/api/services.h"

namespace fairlead::api {

constexpr size_t kKeepAlivesInFlightMax = 1000;  // per stream; at the limit, reading pauses

class LeaseService final : public Service {
 public:
  using Service::Service;

  void add_routes(net::Router& router);
};

}  // namespace fairlead::api
