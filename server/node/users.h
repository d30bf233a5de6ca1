// Proposes changes to users and roles, and maintains the simple auth tokens that depend on them.
#pragma once

#include <functional>

#include "server/identity/tokens.h"
#include "server/node/proposals.h"
#include "server/node/replica.h"
#include "server/node/space_monitor.h"

namespace fairlead::node {

using AuthDone = std::function<void(const Status& status, Index entry)>;

class Users {
 public:
  Users(Replica& replica, Proposals& proposals, SpaceMonitor& space)
      : replica_(replica), proposals_(proposals), space_(space) {}

  // Permissions are checked when the change is applied. `done` receives its log index.
  void change(const state::Caller& caller, const state::AuthChange& change, AuthDone done, CallActive active = {});
  identity::SimpleTokens& tokens() { return tokens_; }

  void on_applied(const state::AuthChange& change);
  // Invalidates all tokens when a snapshot is loaded, because users may have changed without a call to on_applied().
  void on_state_loaded() { tokens_.clear(); }
  void tick() { tokens_.expire(replica_.now()); }

 private:
  Replica& replica_;
  Proposals& proposals_;
  SpaceMonitor& space_;
  static constexpr size_t kTokenMemoryBytes = 256;  // estimated size of a token; tokens get about 1/64 of the memory
  identity::SimpleTokens tokens_{
      replica_.config.auth_token_ttl,
      MemoryPlan{replica_.config.memory_bytes}.share(64, identity::kTokensMax* kTokenMemoryBytes) / kTokenMemoryBytes};
};

}  // namespace fairlead::node
