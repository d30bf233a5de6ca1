// /v2/auth, and the checks that the other pages ask for (docs/v2-auth.md).
//
// Threads: the loop. No callback runs after it is destroyed.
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

// etcd's answer to whatever it has no words for. The cause goes to the log.
net::HttpResponse server_error(io::Logger& log, const Status& cause);

class Auth {
 public:
  Auth(const io::World& world, node::Node& node, int bcrypt_cost);

  void serve(const net::HttpRequest& request, Reply reply);

  bool enabled() const { return auth_enabled(node_.state().v2()); }
  // Runs `admitted` if the key is permitted. Otherwise it answers the request: 401, or 503 while bcrypt's queue is full.
  // GET and HEAD read, all other methods write. `admitted` may run inside the call.
  void require_key(const net::HttpRequest& request, std::string key, bool recursive, Reply reply,
                   std::function<void()> admitted);
  // Runs `admitted` for a user with the role root, or while authentication is off. Otherwise it answers the request.
  // All but a GET waits for the read barrier first.
  void require_root(const net::HttpRequest& request, Reply reply,
                    std::function<void(const std::string& user)> admitted);

 private:
  // A request that was admitted.
  struct Call {
    std::string method;
    std::string name;  // of the user or role in the path
    std::string body;
    std::string address;
    std::string by_user;
    Reply reply;
  };
  using Page = void (Auth::*)(const Call&);

  void serve_records(const net::HttpRequest& request, Page page, Reply reply);
  void admit(const net::HttpRequest& request, std::string name, Page page, Reply reply);
  void serve_switch(const Call& call);
  void serve_users(const Call& call);
  void serve_roles(const Call& call);
  void put_user(const Call& call);
  void change(const Call& call, AuthWriter::Planner planner);
  void answer(const Reply& reply, const Result<std::string>& body, int status = 200) const;
  net::HttpResponse failure(const Status& status) const;

  io::Logger& log_;
  node::Node& node_;
  VerifiedPasswords passwords_;
  AuthGuard guard_;
  AuthWriter writer_;
  Lifetime lifetime_;
};

}  // namespace fairlead::api_v2
