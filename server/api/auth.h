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

 private:
  struct LogIn;

  void add_users(net::Router& router);
  void add_roles(net::Router& router);
  void change_users(net::CallRef call, const state::AuthChange& change);
  void change_users_hashed(net::CallRef call, std::string password, state::AuthChange change);
  void change_password(net::CallRef call, const Bytes& in);
  void log_in(std::shared_ptr<LogIn> attempt);
  void give_token(std::shared_ptr<LogIn> attempt);

  identity::Passwords passwords_;
};

}  // namespace fairlead::api
