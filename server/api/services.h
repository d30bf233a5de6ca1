// What all gRPC services share: the node, the access check and the header of a reply. Each stage of a call is one step:
// decode, check, then propose, read or stream; the error is etcd's at each place.
//
// Threads: the loop. Routes and calls point to their service, so it must outlive the net::Server.
#pragma once

#include "server/api/access.h"
#include "server/api/kv_codec.h"
#include "server/io/io.h"
#include "server/net/router.h"
#include "server/node/node.h"

namespace fairlead::api {

constexpr size_t kGrpcOverheadBytes = 512 * 1024;  // as etcd: room beside --max-request-bytes

class Service {
 public:
  Service(const io::World& world, node::Node& node, AccessControl& access)
      : world_(world), node_(node), access_(access) {}
  Service(const Service&) = delete;
  Service& operator=(const Service&) = delete;

  // Cluster id, member id and term of now, with the revision that a reply speaks of.
  Header header(int64_t revision) const {
    return {node_.cluster_id().value, node_.member_id().value, revision, node_.raft().term().value};
  }
  Header header() const { return header(node_.keyspace().revision()); }

  // For the handlers of streams.
  const io::World& world() const { return world_; }
  node::Node& node() const { return node_; }
  AccessControl& access() const { return access_; }

 protected:
  ~Service() = default;

  // AccessControl::caller(). The test is repeated here so that a put without authentication follows no further pointer.
  Result<state::Caller> caller(const net::CallRef& call) const {
    if (!node_.state().auth().enabled()) return state::Caller();
    return access_.caller(call);
  }

  io::World world_;
  node::Node& node_;
  AccessControl& access_;
};

}  // namespace fairlead::api
