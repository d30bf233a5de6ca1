// The Auth service: users, roles, permissions and authentication. access.cc authorizes the calls, using state::Auth.
#pragma once

#include <memory>
#include <string>

#include "server/api/services.h"
#include "server/identity/passwords.h"

namespace fairlead::api {

class AuthService final : public Service {
 public:
  AuthService(const io::World& world, node::Node& node, AccessControl& access, int bcrypt_cost)
      : Service(world, node, access), passwords_(world, bcrypt_cost) {}

  void add_routes(net::Router& router);
  const identity::Passwords& passwords() const { return passwords_; }

 private:
  struct LoginAttempt;

  void add_users(net::Router& router);
  void add_roles(net::Router& router);
  void propose_change(net::CallRef call, const state::AuthChange& change);
  void hash_password_and_propose(net::CallRef call, std::string password, state::AuthChange change);
  void change_password(net::CallRef call, const Bytes& in);
  void authenticate(net::CallRef call, const Bytes& in, bool local);
  void log_in(std::shared_ptr<LoginAttempt> attempt);
  void issue_token(std::shared_ptr<LoginAttempt> attempt);

  identity::Passwords passwords_;
};

}  // namespace fairlead::api
