// The state of one server container. Internal to RaftMembers, which simulates a cluster's servers in operator tests.
#pragma once

#include <memory>
#include <string>

#include "operator/sim/raft_members.h"
#include "operator/sim/raft_members_process.h"
#include "operator/sim/raft_members_start.h"

namespace fairlead::apisim {

// Kubernetes' restart backoff for containers.
inline constexpr int64_t kBackOffMs = 10'000, kBackOffMsMax = 300'000, kBackOffResetMs = 600'000;

// One exists for each Running pod that has the arguments of a Fairlead server.
struct RaftMembers::Container {
  ObjectKey pod;
  std::string pod_uid;
  std::string claim_uid;
  MemberSettings settings;
  MemberFaults faults;
  std::unique_ptr<MemberProcess> process;  // null while the server is not running
  int64_t restarts = 0;
  int64_t started_ms = 0;
  int64_t retry_ms = 0;  // time of the next start attempt
  int64_t back_off_ms = kBackOffMs;
  std::string termination_message;
  std::shared_ptr<const member::Credentials> certificates;  // as mounted on the node, or null
  std::string certificates_version;                         // version of the mounted Secret
  int64_t certificates_ms = 0;                              // when the node last refreshed the Secret
  bool awaits_discovery = false;                            // Discovery is incomplete and will be retried.
  bool changed = false;                                     // The pod's status needs an update.
};

}  // namespace fairlead::apisim
