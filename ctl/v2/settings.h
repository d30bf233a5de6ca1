// Defines and reads the global flags of the v2 commands. A flag takes precedence over its environment variable.
#pragma once

#include <string>
#include <vector>

#include "base/http/client.h"
#include "base/url.h"
#include "ctl/cli/command.h"

namespace fairlead::ctl::v2 {

struct Settings {
  std::vector<Url> endpoints;
  http::Options http;
  std::chrono::nanoseconds header_timeout{};  // for response headers, except in watches; 0 disables it
  std::chrono::nanoseconds total_timeout{};   // for one request across all endpoints
  bool debug = false;
};

void add_globals(Command& root);

// Exits on invalid settings. Prompts for a password if one is needed.
Settings read_settings(const Context& context);

}  // namespace fairlead::ctl::v2
