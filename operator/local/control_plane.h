// Replaces kube-scheduler, kube-controller-manager and a volume provisioner for a single node. Failed writes are not
// retried, because the conflicting write triggers another step. Not thread-safe.
#pragma once

#include <set>
#include <string>

#include "operator/apiserver/client.h"
#include "operator/local/node.h"

namespace fairlead::local {

inline constexpr size_t kPodsMax = 110;  // the kubelet's default limit of running pods
inline constexpr size_t kEventsMax = 1000;

class ControlPlane {
 public:
  ControlPlane(apisim::Server& server, const Node& node);  // registers the Node
  void step();                                             // runs each controller once

 private:
  void sync_claims();  // reconciles the PersistentVolumeClaims
  void provision(Json claim);
  void release(Json claim);  // removes the pvc-protection finalizer
  void schedule_pods();
  std::string unschedulable_reason(const Json& pod) const;
  bool bind(const Json& pod);  // assigns the pod to the node; returns whether that succeeded
  void expire_events();        // keeps only the newest kEventsMax

  apisim::Server& server_;
  apisim::Client api_;
  const Node& node_;
  const Json capacity_;            // the Node's status.capacity
  std::set<std::string> volumes_;  // UIDs of the claims that may have a directory
};

}  // namespace fairlead::local
