// Maintenance.Snapshot streams the member's state as an etcd database file in 32 KiB blobs, followed by its SHA-256.
// Worker threads produce the next chunk only when the client has read most of the send queue, which bounds memory.
#pragma once

#include <functional>
#include <list>

#include "base/histogram.h"
#include "server/api/services.h"

namespace fairlead::api {

struct SnapshotStats {
  size_t open = 0;                             // snapshots being sent to clients
  std::list<std::function<void()>> waiting;    // starts a call that waits for one of those to end
  Histogram<17> seconds{.first_bound = 0.01};  // total duration of completed snapshots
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
