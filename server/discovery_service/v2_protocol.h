// Serves the v2 discovery protocol. Requests under /TOKEN behave like those under /v2/keys/_etcd/registry/TOKEN. Runs
// on the event loop and must outlive the net::Server.
#pragma once

#include <cstdint>
#include <string>

#include "server/api_v2/key_request.h"
#include "server/api_v2/response.h"
#include "server/discovery_service/registry.h"

namespace fairlead::discovery_service {

using api_v2::Reply;

class V2Protocol {
 public:
  V2Protocol(io::Loop& loop, node::Node& node, Registry& registry) : loop_(loop), node_(node), registry_(registry) {}

  // The request's path must begin with a token.
  void serve(const net::HttpRequest& request, const Reply& reply);
  void reject(const Rejection& rejection, net::HttpReply& reply);

 private:
  void execute(const std::string& token, const api_v2::KeyRequest& request, const Reply& reply);
  void read(const api_v2::KeyRequest& request, net::HttpReply& reply);
  void wait(const std::string& token, const api_v2::KeyRequest& request, const Reply& reply);  // a long poll
  void write(const std::string& token, const api_v2::KeyRequest& request, const Reply& reply);
  net::HttpResponse make_response(int status, std::string body) const;

  io::Loop& loop_;
  node::Node& node_;
  Registry& registry_;  // stores the tokens and their registrations
};

}  // namespace fairlead::discovery_service
