// The v2 HTTP API, compatible with etcd 3.5. It routes requests to the keys, members, stats and auth handlers.
//
// Threads: event loop only. It must outlive the net::Server and be destroyed before the Node.
#pragma once

#include <string_view>

#include "server/api_v2/auth.h"
#include "server/api_v2/keys.h"
#include "server/api_v2/members.h"
#include "server/api_v2/options.h"
#include "server/api_v2/stats.h"
#include "server/net/http.h"
#include "server/node/node.h"

namespace fairlead::api_v2 {

class Api {
 public:
  Api(const io::World& world, node::Node& node, const Options& options, int bcrypt_cost);

  // Takes ownership of the reply and returns true if the request is for the v2 API.
  bool serve(const net::HttpRequest& request, net::HttpReplyPtr& reply);
  std::function<std::string(bool denied)> user_of(const net::HttpRequest& request) const {
    return auth_.user_of(request);
  }
  void end_watches() { keys_.end_watches(); }

 private:
  void route(const net::HttpRequest& request, std::string_view section, Reply reply);
  v2::Error check_available(std::string_view section) const;  // `section` is the path segment after /v2/

  node::Node& node_;
  Options options_;
  Auth auth_;
  Keys keys_;
  Members members_;
  Stats stats_;
};

}  // namespace fairlead::api_v2
