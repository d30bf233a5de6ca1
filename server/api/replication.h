// The fairleadpb.Replication service: the change stream and the cluster's role (proto/replication.proto).
#pragma once

#include "server/api/services.h"
#include "server/telemetry/metrics_page.h"

namespace fairlead::api {

class ReplicationService final : public Service {
 public:
  using Service::Service;

  void add_routes(net::Router& router);  // after those of the KV service
};

void add_replication_metrics(telemetry::Page& page, const node::Node& node);

}  // namespace fairlead::api
