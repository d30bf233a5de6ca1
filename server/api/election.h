// The election service (v3electionpb.Election): elections for clients that have no library for them.
#pragma once

#include "server/api/services.h"

namespace fairlead::api {

class ElectionService final : public Service {
 public:
  using Service::Service;

  void add_routes(net::Router& router);

 private:
  void campaign(net::CallRef call, const Bytes& in);
  void proclaim(net::CallRef call, const Bytes& in);
  void resign(net::CallRef call, const Bytes& in);
  void leader(net::CallRef call, const Bytes& in);
};

}  // namespace fairlead::api
