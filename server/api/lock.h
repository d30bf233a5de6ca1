// The lock service (v3lockpb.Lock): locks for clients that have no library for them.
#pragma once

#include "server/api/services.h"

namespace fairlead::api {

class LockService final : public Service {
 public:
  using Service::Service;

  void add_routes(net::Router& router);
};

}  // namespace fairlead::api
