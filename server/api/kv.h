// The KV service. For speed, Range, Put, DeleteRange and Txn use a hand-written codec instead of generated messages.
#pragma once

#include "base/lifetime.h"
#include "server/api/services.h"
#include "server/telemetry/hot_keys.h"

namespace fairlead::api {

class KvService final : public Service {
 public:
  KvService(const io::World& world, node::Node& node, AccessControl& access)
      : Service(world, node, access), hot_keys_(*world.loop) {}

  void add_routes(net::Router& router);
  telemetry::HotKeys& hot_keys() { return hot_keys_; }  // tracks the most requested keys

 private:
  void range(net::CallRef call, const Bytes& in);
  void put(net::CallRef call, const Bytes& in);
  void put_with_version_limit(net::CallRef call, const Bytes& in);  // a Put that limits the key's retained versions
  void propose_put(net::CallRef call, const mvcc::PutRequest& request);
  void delete_range(net::CallRef call, const Bytes& in);
  void txn(net::CallRef call, const Bytes& in);
  void compact(net::CallRef call, const Bytes& in);
  void reply_when_compacted(net::CallRef call);

  mvcc::RangeResult point_read_;  // scratch result that range() reuses to avoid allocations
  telemetry::HotKeys hot_keys_;
  Lifetime lifetime_;  // disables pending callbacks on destruction
};

}  // namespace fairlead::api
