// The paths and the network of local mode's only node, which is this machine.
#pragma once

#include <algorithm>
#include <chrono>
#include <string>

#include "operator/local/files.h"
#include "operator/local/objects.h"

namespace fairlead::local {

using Clock = std::chrono::steady_clock;

inline constexpr const char* kNodeName = "local";
inline const kube::Gvr kClusters{"fairlead.io", "v1alpha1", "fairleadclusters"};
inline const kube::ObjectKey kOperatorPod{"fairlead-system", "fairlead-operator"};

// Constant while pods run. Paths are absolute.
struct Node {
  Path directory;
  Path bin_directory;  // contains fairlead and fairleadctl
  Path operator_program;
  std::string network;  // "127.N."

  Path kubeconfig() const { return directory / "kubeconfig"; }
  Path names() const { return directory / "names"; }
  Path clients() const { return directory / "clients"; }
  Path volume(const std::string& claim_uid) const { return directory / "volumes" / ("pvc-" + claim_uid); }
  Path pod(const Json& object) const { return directory / "pods" / kube::uid_of(object); }
  Path log(const Json& object, const std::string& container, bool previous = false) const {
    return pod(object) / (previous ? "previous-logs" : "logs") / container;
  }
};

}  // namespace fairlead::local
