// The debugging endpoints: /debug/requests, /debug/vars, /debug/pprof/ and /config/local/log.
#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/lifetime.h"
#include "server/api/access.h"
#include "server/net/http.h"
#include "server/node/node.h"
#include "server/telemetry/request_log.h"

namespace fairlead::api {

// Gives the debug endpoints access to the process. A field is empty if the program lacks that feature.
struct DebugOptions {
  bool enabled = false;  // set by --enable-pprof or --log-level=debug
  std::vector<std::string> command_line;
  std::function<std::string()> log_level;
  std::function<Status(std::string_view)> set_log_level;
};

class DebugEndpoints {
 public:
  DebugEndpoints(const io::World& world, const node::Node& node, AccessControl& access, telemetry::RequestLog& requests,
                 DebugOptions options)
      : world_(world), node_(node), access_(access), requests_(requests), options_(std::move(options)) {}

  // Returns false, and leaves the reply to the caller, if the path is not a debug endpoint on this port.
  bool serve(const net::HttpRequest& request, net::HttpReplyPtr& reply, bool client_port);

 private:
  void serve_log_level(const net::HttpRequest& request, net::HttpReplyPtr reply, bool client_port);
  void serve_slow_requests(const net::HttpRequest& request, net::HttpReplyPtr reply, bool client_port);
  void serve_profile(const net::HttpRequest& request, net::HttpReplyPtr reply);
  void serve_symbols(const net::HttpRequest& request, net::HttpReplyPtr reply);
  std::string vars_body() const;  // the response to /debug/vars

  io::World world_;  // event loop, network, disk and logger
  const node::Node& node_;
  AccessControl& access_;
  telemetry::RequestLog& requests_;
  DebugOptions options_;
  size_t symbol_requests_ = 0;  // symbol requests in progress
  Lifetime lifetime_;           // disables pending callbacks on destruction
};

}  // namespace fairlead::api
