// Runs the local mode: an API server, a control plane and a kubelet in this process, with the operator, members and
// Jobs as child processes. See docs/kubernetes/local.md.
#pragma once

#include <string>
#include <vector>

namespace fairlead::local {

struct Options {
  std::vector<std::string> files;  // YAML files with objects to create at startup
  int port = 18080;                // the API server's port; 0 selects a free port
  std::string directory;           // must not exist; defaults to a temporary directory
  std::string bin_directory;       // defaults to the directory of this program
};

// Runs until SIGINT, SIGTERM or SIGHUP, and returns the exit code. Call it before any other thread is started.
int run(const Options& options);

}  // namespace fairlead::local
