// Simulates the pods that replicate to the test cluster and change its role, and the cluster's source. Roles follow the
// server's own rules. A pod takes one step per tick, so it can be killed between any two.
#pragma once

#include <string>

#include "operator/apiserver/server.h"
#include "operator/sim/raft_members.h"
#include "server/state/replication.h"

namespace fairlead::apisim {

class ReplicationPods {
 public:
  ReplicationPods(Server& server, RaftMembers& members) : server_(server), members_(members) {}

  void tick();
  void switch_back();           // Runs a switchover to the source, as its own operator would.
  std::string summary() const;  // the roles of both clusters, or an empty string without replication

  state::Replication own, source{.instance = 1, .timelines = {{0xa}}, .standby = {}};
  bool source_is_up = true;
  int kills_after_fence = 0;  // This many switchover pods are killed while the source is demoted.
  std::string violations;

 private:
  void replicate();
  void fence(const Json& pod);
  void change_role(const Json& pod);
  bool switchover_step(state::Replication& from, state::Replication& to);  // Returns true after the last one.
  bool apply(state::Replication& cluster, state::RoleChange change);

  Server& server_;
  RaftMembers& members_;
  uint64_t last_id_ = 0xa;
  int64_t contact_ms_ = 0;
};

}  // namespace fairlead::apisim
