// Serves a member's web console on the loopback interface, so that the browser needs no certificates. The URL has a
// random prefix, without which other local users and web sites could use the client certificate.
#pragma once

#include <functional>
#include <string>

#include "base/http/client.h"

namespace fairlead::kubectl {

struct ConsoleUpstream {
  http::Options tls;
  std::function<std::string()> url;  // returns "" while there is no port forward
  std::function<void(const std::string& url, const std::string& error)> on_failure;
};

// Serves on its own threads until the process exits, and returns the console's URL. Port 0 selects a free port.
Result<std::string> start_console_proxy(uint16_t port, ConsoleUpstream upstream);

}  // namespace fairlead::kubectl
