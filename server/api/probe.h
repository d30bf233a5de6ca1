// The fairleadpb.Probe service checks that the cluster accepts writes, without changing any data that clients see.
#pragma once

#include "server/api/services.h"

namespace fairlead::api {

class ProbeService final : public Service {
 public:
  using Service::Service;

  void add_routes(net::Router& router);
};

}  // namespace fairlead::api
