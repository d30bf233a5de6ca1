// Renders the discovery service's home page: usage, the number of tokens, and limits. It never reveals a token.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "server/discovery_service/options.h"

namespace fairlead::discovery_service {

struct StatusInfo {
  std::string_view url;  // the public URL of the service
  size_t tokens = 0;
  size_t waits = 0;         // open long polls and watches
  bool needs_root = false;  // /new requires the root role.
};

std::string status_text(const StatusInfo& info, const Options& options);
std::string status_html(const StatusInfo& info, const Options& options);

}  // namespace fairlead::discovery_service
