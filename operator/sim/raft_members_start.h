// Simulates server startup: reads the settings from the pod and creates a data directory (MemberData) on an empty
// volume. The functions are pure, and their errors are modeled on those of the real server.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "base/status.h"
#include "operator/kube/object.h"
#include "operator/sim/raft_members_process.h"

namespace fairlead::apisim {

// The URL schemes that a member listens on.
struct Schemes {
  bool http = true;
  bool https = false;
};

struct MemberSettings {
  std::string name;
  std::vector<std::string> peer_urls;  // sorted; --initial-advertise-peer-urls
  std::vector<std::string> client_urls;
  std::map<std::string, std::vector<std::string>> initial_cluster;  // peer URLs by member name
  std::string token;                                                // --initial-cluster-token
  // Discovery settings, which are empty for a static bootstrap.
  std::string discovery_srv, discovery_token;
  size_t discovery_srv_size = 0;  // number of members expected in the SRV records
  bool is_new = true;             // --initial-cluster-state=new
  Schemes peers, clients;
  std::string survivor_claim;  // The init container restores from this PVC, whose member survived a quorum loss.

  bool uses_discovery() const { return !discovery_srv.empty() || !discovery_token.empty(); }
};

// Reads each setting from "--flag=value", or else from the variable ETCD_FLAG. Downward API values are resolved at the
// time of the call, as the kubelet does at each container start.
Result<MemberSettings> read_settings(const kube::Json& pod);

// Initializes an empty volume for --initial-cluster-state=new, from --initial-cluster and the token.
Result<MemberData> form_cluster(const MemberSettings& settings);

// Initializes an empty volume like `fairleadctl snapshot restore`, applying the entire log of `survivor`.
Result<MemberData> restore_cluster(const MemberSettings& settings, const MemberData& survivor);

// Initializes an empty volume for --initial-cluster-state=existing. `running` is the peer that responded.
Result<MemberData> join_cluster(const MemberSettings& settings, const MemberData& running);

}  // namespace fairlead::apisim
