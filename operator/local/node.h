// Local mode (local.h) runs pods as processes on this machine, its only Node. This file defines that Node's paths.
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

// The fields are set before the first pod starts and never change. All paths are absolute.
struct Node {
  Path directory;      // the root of all runtime files (--dir)
  Path bin_directory;  // contains fairlead and fairleadctl
  Path operator_program;
  std::string network;  // the address prefix of pods and Services, "127.N." (network.h)

  Path kubeconfig() const { return directory / "kubeconfig"; }
  Path dns_dir() const { return directory / "names"; }              // one file per DNS record (services.h)
  Path client_config_dir() const { return directory / "clients"; }  // certificates and settings for fairleadctl
  Path volume_dir(const std::string& claim_uid) const { return directory / "volumes" / ("pvc-" + claim_uid); }
  Path pod_dir(const Json& object) const { return directory / "pods" / kube::uid_of(object); }
  Path log_file(const Json& object, const std::string& container, bool previous = false) const {
    return pod_dir(object) / (previous ? "previous-logs" : "logs") / container;
  }
};

}  // namespace fairlead::local
