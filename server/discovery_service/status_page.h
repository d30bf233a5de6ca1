// The page at /: how to use the service, how many tokens are in use, and its limits. It names no token.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "server/discovery_service/options.h"

namespace fairlead::discovery_service {

struct StatusFacts {
  std::string_view url;  // of the service
  size_t tokens = 0;
  size_t waits = 0;
  bool needs_root = false;  // for /new
};

std::string status_text(const StatusFacts& facts, const Options& options);
std::string status_html(const StatusFacts& facts, const Options& options);

}  // namespace fairlead::discovery_service
