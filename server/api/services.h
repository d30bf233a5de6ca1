// The base of all gRPC services. It provides the node, access control and the response header. A handler decodes the
// request, validates it, and then proposes, reads or streams. Each step returns the same errors as etcd.
//
// Threads: event loop only. Routes and calls point to their service, so it must outlive the net::Server.
#pragma once

#include "server/api/access.h"
#include "server/api/kv_codec.h"
#include "server/io/io.h"
#include "server/net/router.h"
#include "server/node/node.h"

namespace fairlead::api {

constexpr size_t kGrpcOverheadBytes = 512 * 1024;  // added to --max-request-bytes, as in etcd

// Tells the audit log if the command has created a revision.
inline void note_revision(net::ServerCall& call, const mvcc::ApplyResult& result) {
  if (!result.events.empty() || result.events_omitted) call.note().written_revision = result.revision;
}

class Service {
 public:
  Service(const io::World& world, node::Node& node, AccessControl& access)
      : world_(world), node_(node), access_(access) {}
  Service(const Service&) = delete;
  Service& operator=(const Service&) = delete;

  // Returns the current cluster ID, member ID and term, with the given revision.
  Header header(int64_t revision) const {
    return {node_.cluster_id().value, node_.member_id().value, revision, node_.raft().term().value};
  }
  Header header() const { return header(node_.keyspace().revision()); }

  // Stream handlers use these accessors.
  const io::World& world() const { return world_; }
  node::Node& node() const { return node_; }
  AccessControl& access() const { return access_; }

 protected:
  ~Service() = default;

  // Wraps AccessControl::caller() with an inline fast path for when authentication is disabled.
  Result<state::Caller> caller(const net::CallRef& call) const {
    if (!node_.state().auth().enabled()) return state::Caller();
    return access_.caller(call);
  }

  io::World world_;  // event loop, network, disk and logger
  node::Node& node_;
  AccessControl& access_;
};

}  // namespace fairlead::api
