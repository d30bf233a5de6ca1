// The terminal output of fairlead-local, which runs clusters without Kubernetes. Prints each change of a cluster's
// state, and writes its client certificate and a file of environment variables for fairleadctl. Not thread-safe.
#pragma once

#include <map>
#include <string>

#include "operator/local/node.h"

namespace fairlead::local {

void print_line(const std::string& text);
std::string shell_quote(const std::string& text);  // quoted where necessary

class Console {
 public:
  Console(const apisim::Server& server, const Node& node) : server_(server), node_(node) {}
  Status step();  // updates the files and prints state changes

 private:
  struct ObservedState {
    std::string state, printed;  // the current state and the last one printed
    Clock::time_point since;     // when `state` last changed
  };

  void add_client_files(const Json& cluster, Files& files) const;
  std::string state_of(const Json& cluster) const;
  std::map<std::string, std::string> states() const;  // the current states, keyed like observed_

  const apisim::Server& server_;                   // the simulated Kubernetes API server
  const Node& node_;                               // the paths and addresses of this machine
  Files files_;                                    // the client files on disk
  std::map<std::string, ObservedState> observed_;  // by kind and name, such as "pod NS/NAME"
};

}  // namespace fairlead::local
