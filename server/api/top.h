// The fairleadpb.Top service reports this member's most requested keys and slowest watchers.
#pragma once

#include "server/api/services.h"
#include "server/api/watch.h"
#include "server/telemetry/hot_keys.h"

namespace fairlead::api {

class TopService final : public Service {
 public:
  TopService(const io::World& world, node::Node& node, AccessControl& access, telemetry::HotKeys& hot_keys,
             const WatchCalls& watch_calls)
      : Service(world, node, access), hot_keys_(hot_keys), watch_calls_(watch_calls) {}

  void add_routes(net::Router& router);

 private:
  telemetry::HotKeys& hot_keys_;
  const WatchCalls& watch_calls_;
};

}  // namespace fairlead::api
