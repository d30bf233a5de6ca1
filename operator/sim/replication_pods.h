// Simulates the pods that replicate to the test cluster and change its role, and the cluster's source. Roles follow the
// server's own rules. A pod takes one step per tick, so it can be killed between any two.
#pragma once

#include <map>
#include <string>

#include "operator/apiserver/server.h"
#include "operator/sim/raft_members.h"
#include "server/state/replication.h"

namespace fairlead::apisim {

class ReplicationPods {
 public:
  // What the members of one cluster store about its role.
  struct Site {
    state::Replication role;
    Ancestry ancestry;
    int64_t revision = 1;
    bool has_test_data =
        false;  // This follows from what the scenario did, so that the checks share no code with the planner.
  };

  ReplicationPods(Server& server, RaftMembers& members);

  void tick();
  std::string summary() const;  // the roles of both clusters, or an empty string without replication

  // These do what the source's own operator would.
  void switch_back();  // a switchover to the source
  void seed_source();  // The source becomes a standby of the test cluster.
  void promote_source(state::RoleChange::Action action);
  void restore_source();
  void recover_source();  // from a lost quorum

  Site own, source{{.instance = 1, .timelines = {{0xa}}, .standby = {}}, {{0xa, Origin::kCreated}}, 50};
  bool source_is_up = true;
  bool clients_write = false;          // Clients write to the test cluster whenever it accepts that.
  bool expects_two_primaries = false;  // The user has confirmed a role that the source contradicts.
  int kills_after_fence = 0;           // This many switchover pods are killed while the source is demoted.
  std::string violations;

 private:
  void load_own_data();
  bool accepts_writes() const;
  void check_primaries();
  void replicate();
  void fence(const Json& pod);
  void change_role(const Json& pod);
  bool switchover_step(Site& from, Site& to);  // Returns true after the last one.
  bool follow(const Site& from, Site& to);
  bool apply(Site& site, state::RoleChange change);

  Server& server_;
  RaftMembers& members_;
  std::string cluster_id_;               // of `own`
  std::map<std::string, Site> earlier_;  // by cluster ID
  uint64_t last_id_ = 0xa, last_origin_id_ = 0x1000;
  int64_t contact_ms_ = 0;
};

}  // namespace fairlead::apisim
