// Serves /v2/auth, and authorizes requests to the other v2 endpoints (docs/v2.md).
//
// Threads: event loop only. No callback runs after the Auth object is destroyed.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "base/lifetime.h"
#include "server/api_v2/auth_guard.h"
#include "server/api_v2/auth_writer.h"
#include "server/api_v2/response.h"
#include "server/node/node.h"

namespace fairlead::api_v2 {

// Logs the cause and returns etcd's generic 500 response.
net::HttpResponse server_error(io::Logger& log, const Status& cause);

class Auth {
 public:
  Auth(const io::World& world, node::Node& node, int bcrypt_cost);

  void serve(const net::HttpRequest& request, Reply reply);

  bool enabled() const { return auth_enabled(node_.state().v2()); }
  // The result names the request's user for the audit log, once the request has been answered. A name with a password
  // counts only if that password was verified, or if the request was denied.
  std::function<std::string(bool denied)> user_of(const net::HttpRequest& request) const;
  // Runs `admitted`, possibly synchronously, if access to the key is permitted. Otherwise it responds with 401, or with
  // 503 if the bcrypt queue is full. GET and HEAD need read permission; other methods need write permission.
  void require_key(const net::HttpRequest& request, std::string key, bool recursive, Reply reply,
                   std::function<void()> admitted);
  // Runs `admitted` if the user has the root role or authentication is disabled. Otherwise it responds with an error.
  // Methods other than GET first wait until this member has applied all committed writes.
  void require_root(const net::HttpRequest& request, Reply reply,
                    std::function<void(const std::string& user)> admitted);

 private:
  struct Call {  // an authorized request
    std::string method;
    std::string name;  // the user or role name in the path
    std::string body;
    std::string address;  // the client's address
    std::string by_user;  // the authenticated user
    Reply reply;
  };
  using Handler = void (Auth::*)(const Call&);

  void serve_records(const net::HttpRequest& request, Handler handler, Reply reply);  // routes user and role paths
  void admit(const net::HttpRequest& request, std::string name, Handler handler, Reply reply);  // requires root
  void serve_enable(const Call& call);
  void serve_users(const Call& call);
  void serve_roles(const Call& call);
  void put_user(const Call& call);
  void change(const Call& call, AuthWriter::Planner planner);  // proposes the writes that `planner` computes
  void respond(const Reply& reply, const Result<std::string>& body, int status = 200) const;
  net::HttpResponse error_response(const Status& status) const;

  io::Logger& log_;
  node::Node& node_;
  VerifiedPasswords passwords_;
  AuthGuard guard_;
  AuthWriter writer_;
  Lifetime lifetime_;  // disables pending callbacks on destruction
};

}  // namespace fairlead::api_v2
