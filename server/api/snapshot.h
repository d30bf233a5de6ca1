// Maintenance.Snapshot: the member's state as etcd's database file, in blobs of 32 KiB, then its SHA-256. Made on
// workers piece by piece, each asked for when the client has taken most of what it was sent: memory is bounded by the
// queue.
#pragma once

#include "base/histogram.h"
#include "server/api/services.h"

namespace fairlead::api {

struct SnapshotStats {
  size_t open = 0;                             // on their way to clients
  Histogram<17> seconds{.first_bound = 0.01};  // of finished ones, to the last byte
};

class SnapshotService final : public Service {
 public:
  using Service::Service;

  void add_routes(net::Router& router);
  const SnapshotStats& stats() const { return stats_; }

 private:
  SnapshotStats stats_;
};

}  // namespace fairlead::api
