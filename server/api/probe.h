// fairleadpb.Probe: whether the cluster takes writes, asked without writing anything that a client could see.
#pragma once

#include "server/api/services.h"

namespace fairlead::api {

class ProbeService final : public Service {
 public:
  using Service::Service;

  void add_routes(net::Router& router);
};

}  // namespace fairlead::api
