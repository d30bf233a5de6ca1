// The HTTP endpoints of the peer port: peer connections, /version, /members, /members/hashkv, /downgrade/enabled, and
// learner promotion, which etcd members forward to their leader on this port.
#pragma once

#include "server/api/access.h"
#include "server/net/router.h"
#include "server/node/node.h"

namespace fairlead::api {

class PeerEndpoints {
 public:
  PeerEndpoints(node::Node& node, AccessControl& access) : node_(node), access_(access) {}

  void add_routes(net::Router& router);

 private:
  net::HttpResponse with_cluster_id(net::HttpResponse response) const;  // adds X-Etcd-Cluster-ID
  void promote(const net::HttpRequest& request, net::HttpReplyPtr reply);
  void downgrade_enabled(const net::HttpRequest& request, net::HttpReplyPtr reply);
  void serve_hash_kv(const net::HttpRequest& request, net::HttpReplyPtr reply);

  node::Node& node_;
  AccessControl& access_;
};

}  // namespace fairlead::api
