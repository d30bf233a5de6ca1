// From a request's credentials to its user, and whether a rule admits that user.
//
// It decides by this member's tree. A refusal is final only behind the read barrier, because a user or a permission
// that was added through another member may not be applied here yet.
// Threads: the loop.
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

  // An Authorization header wins over a client certificate.
  static Credentials of(const net::HttpRequest& request);
};

class AuthGuard {
 public:
  using Rule = std::function<bool(const User* user)>;  // null: a guest
  // The user's name: empty for a guest, and while authentication is off. A refusal is kUnauthenticated.
  using Done = std::function<void(const Result<std::string>& user)>;

  AuthGuard(node::Node& node, VerifiedPasswords& passwords) : node_(node), passwords_(passwords) {}

  // `done` may run inside the call.
  void check(Credentials credentials, Rule rule, Done done);

 private:
  struct Check {
    Credentials credentials;
    Rule rule;
    Done done;
    std::optional<std::string> tried_hash;  // bcrypt has held the password against it
    bool fits = false;                      // what came of that
    bool caught_up = false;
  };
  using CheckRef = std::shared_ptr<Check>;
  void decide(const CheckRef& check);
  void decide_by_password(const CheckRef& check);
  void conclude(const CheckRef& check, const User* user);
  void refuse(const CheckRef& check);

  node::Node& node_;
  VerifiedPasswords& passwords_;
  Lifetime lifetime_;
};

}  // namespace fairlead::api_v2
