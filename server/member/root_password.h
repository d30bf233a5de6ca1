// Implements --fairlead-root-password-file. If authentication is disabled, this gives the user root that password and
// enables authentication. Several members may do so at the same time.
#pragma once

#include <functional>
#include <string>

#include "base/lifetime.h"
#include "server/identity/passwords.h"
#include "server/node/node.h"

namespace fairlead::server_member {

class RootPassword {
 public:
  // Retries until authentication is enabled, and then calls `done`. A standby takes its users from its source instead.
  RootPassword(const io::World& world, node::Node& node, int bcrypt_cost, std::string password,
               std::function<void()> done);

 private:
  void check();
  void propose(size_t step);
  void retry_later(const Status& why);

  io::World world_;
  node::Node& node_;
  identity::Passwords passwords_;
  std::string password_;
  std::string hash_;
  std::function<void()> done_;
  Lifetime lifetime_;
};

}  // namespace fairlead::server_member
