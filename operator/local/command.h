// Turns the spec of a container into a process to start, and decides what a pod may run.
//
// There is no container. The process's working directory stands for the root file system, with a symbolic link at each
// mount path. In arguments and variables, mounted paths are moved there, and 0.0.0.0 becomes the pod's address.
#pragma once

#include <string>

#include "operator/local/node.h"
#include "operator/local/process.h"
#include "operator/local/volumes.h"

namespace fairlead::local {

// A pod, as its containers see it.
struct Sandbox {
  const apisim::Server& server;
  const Node& node;
  ObjectPtr pod;
  std::string ip;
  bool is_operator = false;  // the kubelet has created it itself
  Volumes volumes{server, node};
};

// Creates the container's directories too. kPermissionDenied: it asks for a program that is not ours.
Result<Launch> prepare_launch(const Sandbox& sandbox, const Json& container);

// The init container of spec.storage.fixPermissions. It has nothing to do: volumes belong to the user already.
bool only_changes_owner(const Json& container);

// What the container's last process has left as its message, with paths as the spec names them.
std::string termination_message(const Sandbox& sandbox, const Json& container, int exit_code);

}  // namespace fairlead::local
