// etcd's gRPC Watch service, with one handler per stream. It adds response headers to events from mvcc::WatchHub.
#pragma once

#include <map>

#include "server/api/call_audit.h"
#include "server/api/services.h"

namespace fairlead::api {

// The open streams of clients.
using WatchCalls = std::map<mvcc::StreamId, const net::ServerCall*>;

class WatchService final : public Service {
 public:
  // `audit` may be null.
  WatchService(const io::World& world, node::Node& node, AccessControl& access, CallAudit* audit)
      : Service(world, node, access), audit_(audit) {}

  void add_routes(net::Router& router);
  const WatchCalls& calls() const { return calls_; }

 private:
  CallAudit* audit_;
  WatchCalls calls_;
};

}  // namespace fairlead::api
