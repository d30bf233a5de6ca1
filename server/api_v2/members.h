// Serves /v2/members and /v2/machines (docs/v2.md). Changes follow the same rules as in the v3 API.
//
// Use it only on the event loop. Destroying the object cancels its pending callbacks.
#pragma once

#include <string>
#include <string_view>

#include "base/lifetime.h"
#include "server/api_v2/auth.h"
#include "server/api_v2/response.h"
#include "server/node/node.h"

namespace fairlead::api_v2 {

class Members {
 public:
  Members(const io::World& world, node::Node& node, Auth& auth)
      : loop_(*world.loop), log_(*world.log), node_(node), auth_(auth) {}

  void serve(const net::HttpRequest& request, Reply reply);

 private:
  void serve_machines(const net::HttpRequest& request, net::HttpReply& reply) const;
  net::HttpResponse get(std::string_view name) const;  // `name` is "leader", or empty to list all members
  void change(const net::HttpRequest& request, const std::string& user, const Reply& reply);
  void audit(const state::MemberChange& change, const std::string& user, const std::string& address) const;
  net::HttpResponse error_response(const state::MemberChange& change, const Status& status) const;
  void send(net::HttpReply& reply, net::HttpResponse response) const;

  io::Loop& loop_;
  io::Logger& log_;
  node::Node& node_;
  Auth& auth_;
  Lifetime lifetime_;  // disables pending callbacks on destruction
};

}  // namespace fairlead::api_v2
