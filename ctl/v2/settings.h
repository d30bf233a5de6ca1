// Defines and reads the global flags of the v2 commands. A flag takes precedence over its environment variable.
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

// Exits on invalid settings. Prompts for a password if one is needed.
Settings read_settings(const Context& context);

}  // namespace fairlead::ctl::v2
