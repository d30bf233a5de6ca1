// Logins to a member that has no quorum. The member checks the password against its own copy of the users, which may be
// out of date. Such a token therefore reads only this member's diagnosis, and ends when the cluster serves again.
#pragma once

#include <string>
#include <string_view>

#include "base/lifetime.h"
#include "server/identity/tokens.h"
#include "server/node/node.h"

namespace fairlead::api {

constexpr size_t kLocalLoginsMax = 256;  // The least recently used token makes room.

class LocalLogins {
 public:
  LocalLogins(io::Loop& loop, const node::Node& node)
      : loop_(loop), node_(node), tokens_(node.config().auth_token_ttl, kLocalLoginsMax) {}

  bool allowed() const { return !node_.has_leader() || !node_.progress().check_writes().is_ok(); }
  void add(std::string token, std::string_view user);
  const std::string* user_of(std::string_view token) { return allowed() ? tokens_.use(token, loop_.now()) : nullptr; }
  void drop(std::string_view token) { tokens_.drop(token); }

 private:
  void schedule_check();

  io::Loop& loop_;
  const node::Node& node_;
  identity::SimpleTokens tokens_;
  bool is_checking_ = false;
  Lifetime lifetime_;
};

}  // namespace fairlead::api
