// Serves etcd's gRPC Cluster service and MoveLeader, and Fairlead's ReplaceMember, which swaps a member for a new one.
#pragma once

#include "server/api/services.h"

namespace fairlead::api {

class ClusterService final : public Service {
 public:
  using Service::Service;

  void add_routes(net::Router& router);

 private:
  void replace_member(const net::CallRef& call, const Bytes& in);
  template <typename Response, typename FillResponse>
  void change_members(net::CallRef call, state::MemberChange change, FillResponse fill_response);
};

}  // namespace fairlead::api
