// Changes of users and roles through the log, and the simple tokens that follow from them.
#pragma once

#include <functional>

#include "server/identity/tokens.h"
#include "server/node/proposals.h"
#include "server/node/replica.h"

namespace fairlead::node {

using AuthDone = std::function<void(const Status& status, Index entry)>;

class Users {
 public:
  Users(Replica& replica, Proposals& proposals) : replica_(replica), proposals_(proposals) {}

  // Authorized when it is applied. `entry`: where the change is in the log.
  void change(const state::Caller& caller, const state::AuthChange& change, AuthDone done);
  identity::SimpleTokens& tokens() { return tokens_; }

  void on_applied(const state::AuthChange& change);
  // Their users may have changed in entries that were never seen here.
  void on_state_loaded() { tokens_.clear(); }
  void tick() { tokens_.expire(replica_.now()); }

 private:
  Replica& replica_;
  Proposals& proposals_;
  identity::SimpleTokens tokens_{replica_.config.auth_token_ttl};
};

}  // namespace fairlead::node
