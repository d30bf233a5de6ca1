// The global flags of ETCDCTL_API=2 and their variables. A flag wins over its variable.
#pragma once

#include <string>
#include <vector>

#include "base/url.h"
#include "ctl/cli/command.h"
#include "ctl/v2/http.h"

namespace fairlead::ctl::v2 {

struct Settings {
  std::vector<Url> endpoints;
  HttpSettings http;
  std::chrono::nanoseconds total_timeout{};
  bool debug = false;
};

void add_globals(Command& root);

// Ends the program on bad ones. Asks for a password where needed.
Settings read_settings(const Context& context);

}  // namespace fairlead::ctl::v2
