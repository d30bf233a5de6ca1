// Authenticates a v2 request and checks its user against an authorization rule.
//
// It uses this member's copy of the v2 store. Before rejecting a request it waits for a Raft read index and checks
// again, because a user or permission added through another member may not be applied locally yet.
// Threads: event loop only.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "base/lifetime.h"
#include "server/api_v2/auth_passwords.h"
#include "server/api_v2/auth_rules.h"
#include "server/net/http.h"
#include "server/node/node.h"

namespace fairlead::api_v2 {

struct Credentials {
  enum class Kind { kNone, kPassword, kCertificate, kMalformed };
  Kind kind = Kind::kNone;
  std::string user;
  std::string password;

  // An Authorization header takes precedence over a client certificate.
  static Credentials of(const net::HttpRequest& request);
};

class AuthGuard {
 public:
  using Rule = std::function<bool(const User* user)>;  // `user` is null for a guest
  // Receives the user name, or kUnauthenticated. The name is empty for a guest, or if authentication is disabled.
  using Done = std::function<void(const Result<std::string>& user)>;

  AuthGuard(node::Node& node, VerifiedPasswords& passwords) : node_(node), passwords_(passwords) {}

  // `done` may run synchronously.
  void check(Credentials credentials, Rule rule, Done done);

 private:
  struct Check {
    Credentials credentials;
    Rule rule;
    Done done;
    std::optional<std::string> tried_hash;  // the hash that the password was last compared with
    bool password_matches = false;          // whether that comparison succeeded
    bool caught_up = false;                 // the wait for the read index is over, so a rejection is final
  };
  using CheckRef = std::shared_ptr<Check>;
  void authenticate(const CheckRef& check);
  void authenticate_password(const CheckRef& check);
  void authorize(const CheckRef& check, const User* user);
  void retry_or_reject(const CheckRef& check);

  node::Node& node_;
  VerifiedPasswords& passwords_;
  Lifetime lifetime_;  // disables pending callbacks on destruction
};

}  // namespace fairlead::api_v2
