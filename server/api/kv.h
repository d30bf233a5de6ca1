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
  node::ClientId client_of(const net::ServerCall& call, const state::Caller& caller);

 private:
  void range(net::CallRef call, const Bytes& in);
  void put(net::CallRef call, const Bytes& in);
  void put_with_version_limit(net::CallRef call, const Bytes& in);  // a Put that limits the key's retained versions
  void propose_put(net::CallRef call, const Bytes& owner, const mvcc::PutRequest& request);
  // Proposes the command when it is the client's turn. `owner` keeps its string views alive.
  template <typename Reply, Bytes (*encode)(const Header&, const Reply&)>
  void write(net::CallRef call, const state::Caller& who, const Bytes& owner, mvcc::Command command);
  template <typename Reply, Bytes (*encode)(const Header&, const Reply&)>
  void write_now(net::CallRef call, const state::Caller& who, size_t bytes, const mvcc::Command& command);
  void count_request(const net::ServerCall& call, const state::Caller& who, size_t bytes);
  void delete_range(net::CallRef call, const Bytes& in);
  void txn(net::CallRef call, const Bytes& in);
  void compact(net::CallRef call, const Bytes& in);
  void reply_when_compacted(net::CallRef call);

  mvcc::RangeResult point_read_;  // scratch result that range() reuses to avoid allocations
  telemetry::HotKeys hot_keys_;
  // Requests arrive in runs from one connection, so the last client's hashes are kept.
  std::string last_user_, last_peer_;
  node::ClientId last_client_{};
  Lifetime lifetime_;  // disables pending callbacks on destruction
};

}  // namespace fairlead::api
