// Turns the spec of a container into a process to start, and decides what a pod may run.
//
// There is no real container. The process's working directory replaces the root file system, with a symbolic link at
// each mount path. In arguments and variables, mount paths are rewritten to point there, and 0.0.0.0 becomes the pod's
// address.
#pragma once

#include <string>

#include "operator/local/node.h"
#include "operator/local/process.h"
#include "operator/local/volumes.h"

namespace fairlead::local {

// The pod-level settings that its containers share.
struct Sandbox {
  const apisim::Server& server;
  const Node& node;
  ObjectPtr pod;
  std::string ip;
  bool is_operator = false;  // true for the operator's static pod
  Volumes volumes{server, node};
};

// Also creates the container's directories. Returns kPermissionDenied for a program that is not part of Fairlead.
Result<Launch> prepare_launch(const Sandbox& sandbox, const Json& container);

// Detects the init container of spec.storage.fixPermissions. It is skipped, because the user already owns the volumes.
bool only_changes_owner(const Json& container);

// Returns the termination message of the container's last run, with host paths translated back to mount paths.
std::string termination_message(const Sandbox& sandbox, const Json& container, int exit_code);

}  // namespace fairlead::local
