// Supports users without kubectl. It prints a line whenever a cluster's state changes, and writes each cluster's client
// certificate and a file with the environment variables for fairleadctl. Not thread-safe.
#pragma once

#include <map>
#include <string>

#include "operator/local/node.h"

namespace fairlead::local {

void print_line(const std::string& text);
std::string shell_word(const std::string& text);  // quoted where necessary

class Console {
 public:
  Console(const apisim::Server& server, const Node& node) : server_(server), node_(node) {}
  Status step();

 private:
  struct Seen {
    std::string state, printed;
    Clock::time_point since;
  };

  void add_client_files(const Json& cluster, Files& files) const;
  std::string state_of(const Json& cluster) const;
  std::map<std::string, std::string> states() const;

  const apisim::Server& server_;
  const Node& node_;
  Files files_;
  std::map<std::string, Seen> seen_;  // by object
};

}  // namespace fairlead::local
