// etcd's gRPC Watch service, with one handler per stream. It adds response headers to events from mvcc::WatchHub.
#pragma once

#include <map>

#include "server/api/services.h"

namespace fairlead::api {

// The open streams of clients.
using WatchCalls = std::map<mvcc::StreamId, const net::ServerCall*>;

class WatchService final : public Service {
 public:
  using Service::Service;

  void add_routes(net::Router& router);
  const WatchCalls& calls() const { return calls_; }

 private:
  WatchCalls calls_;
};

}  // namespace fairlead::api
