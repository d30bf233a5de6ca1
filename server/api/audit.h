// Who changed users, roles, members or history: one line at level info on the member that served the call, with etcd's
// words where it has them. Never a password, a hash or a token.
#pragma once

#include <string>

#include "server/io/io.h"
#include "server/state/auth.h"
#include "server/state/member_change.h"

namespace fairlead::api {

struct Requester {
  std::string user;  // empty: anonymous
  std::string address;
};

void log_auth_change(io::Logger& log, const Requester& requester, const state::AuthChange& change);
void log_member_change(io::Logger& log, const Requester& requester, const state::MemberChange& change);

}  // namespace fairlead::api
