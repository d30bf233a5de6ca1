#include "server/api_v2/auth_guard.h"

#include <utility>

#include "base/text.h"

namespace fairlead::api_v2 {

Credentials Credentials::of(const net::HttpRequest& request) {
  constexpr std::string_view kScheme = "basic ";
  const std::string_view header = request.header("authorization");
  if (header.empty())
    return {request.peer_common_name.empty() ? Kind::kNone : Kind::kCertificate, request.peer_common_name, {}};
  if (lower_case(header.substr(0, kScheme.size())) != kScheme) return {Kind::kMalformed, {}, {}};
  const std::string pair = decode_base64(header.substr(kScheme.size())).value_or("");
  const size_t colon = pair.find(':');
  if (colon == std::string::npos) return {Kind::kMalformed, {}, {}};
  return {Kind::kPassword, pair.substr(0, colon), pair.substr(colon + 1)};
}

void AuthGuard::check(Credentials credentials, Rule rule, Done done) {
  authenticate(std::make_shared<Check>(
      Check{std::move(credentials), std::move(rule), std::move(done), std::nullopt, false, false}));
}

// Runs again after each wait, so that the decision uses the current records.
void AuthGuard::authenticate(const CheckRef& check) {
  const v2::Tree& tree = node_.state().v2();
  if (!auth_enabled(tree)) return check->done(std::string());
  switch (check->credentials.kind) {
    case Credentials::Kind::kNone:
      return authorize(check, nullptr);
    case Credentials::Kind::kPassword:
      return authenticate_password(check);
    case Credentials::Kind::kCertificate: {
      const Result<User> user = find_user(tree, check->credentials.user);
      if (user.is_ok()) return authorize(check, &*user);
      return user.code() == Code::kNotFound ? authorize(check, nullptr) : retry_or_reject(check);
    }
    case Credentials::Kind::kMalformed:
      return retry_or_reject(check);
  }
}

void AuthGuard::authenticate_password(const CheckRef& check) {
  const Credentials& given = check->credentials;
  const Result<User> user = find_user(node_.state().v2(), given.user);
  const std::string hash = user.is_ok() ? user->password : std::string();
  const bool tried = check->tried_hash == hash;
  const bool password_matches =
      tried ? check->password_matches : passwords_.is_cached(given.user, hash, given.password);
  if (password_matches && user.is_ok()) return authorize(check, &*user);
  if (tried) return retry_or_reject(check);
  passwords_.verify(given.user, hash, given.password, lifetime_.guard([this, check, hash](const Result<bool>& result) {
    if (!result.is_ok()) return check->done(result.status());
    check->tried_hash = hash;
    check->password_matches = *result;
    authenticate(check);
  }));
}

void AuthGuard::authorize(const CheckRef& check, const User* user) {
  if (!check->rule(user)) return retry_or_reject(check);
  check->done(user == nullptr ? std::string() : user->name);
}

// Without a quorum the barrier fails, and the local records are used.
void AuthGuard::retry_or_reject(const CheckRef& check) {
  if (std::exchange(check->caught_up, true))
    return check->done(Status(Code::kUnauthenticated, "Insufficient credentials"));
  node_.barrier().wait(lifetime_.guard([this, check](const Status&) { authenticate(check); }));
}

}  // namespace fairlead::api_v2
