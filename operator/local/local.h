// `fairlead-operator local`: an API server, a control plane and a kubelet in this process; the operator, members and
// Jobs as its children. See docs/kubernetes/local.md.
#pragma once

#include <string>
#include <vector>

namespace fairlead::local {

struct Options {
  std::vector<std::string> files;  // YAML, created at the start
  int port = 18080;                // of the API server; 0: any free one
  std::string directory;           // must not exist; empty: a temporary one
  std::string bin_directory;       // empty: that of this program
};

// Runs until SIGINT, SIGTERM or SIGHUP, and returns the exit code. Call it on the main thread, before there are others.
int run(const Options& options);

}  // namespace fairlead::local
