#include "server/api/auth.h"

#include <openssl/crypto.h>

#include "base/text.h"
#include "server/api/admit.h"
#include "server/api/proto_util.h"
#include "server/mvcc/errors.h"

namespace fairlead::api {

using namespace etcdserverpb;
using Kind = state::AuthChange::Kind;

namespace {

constexpr int kLogInTriesMax = 10;  // when users keep changing between the check of a password and its token
constexpr std::string_view kLetters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ";

state::AuthChange change_of(Kind kind, std::string name = {}, std::string role = {}) {
  state::AuthChange change;
  change.kind = kind;
  change.name = std::move(name);
  change.role = std::move(role);
  return change;
}

void add_permission(AuthRoleGetResponse& reply, const state::Permission& from) {
  authpb::Permission* to = reply.add_perm();
  to->set_permtype(static_cast<authpb::Permission::Type>(from.type));
  to->set_key(from.key);
  to->set_range_end(from.range_end);
}

std::string random_letters(io::Random& random) {
  constexpr uint64_t kFair = UINT64_MAX - UINT64_MAX % kLetters.size();
  std::string out;
  while (out.size() < identity::kTokenLetters) {
    uint64_t bits = random.next();
    if (bits < kFair) out.push_back(kLetters[bits % kLetters.size()]);
  }
  return out;
}

void wipe(std::string* secret) {
  OPENSSL_cleanse(secret->data(), secret->size());
  secret->clear();
}

}  // namespace

struct AuthService::LoginAttempt {
  net::CallRef call;
  std::string name;
  std::string password;
  uint64_t auth_revision = 0;  // at which the password was checked
  int tries = 0;
  bool local = false;  // see local_logins.h
  ~LoginAttempt() { wipe(&password); }
};

void AuthService::propose_change(net::CallRef call, const state::AuthChange& change) {
  Result<state::Caller> who = caller(call);
  if (!who.is_ok()) return call->finish(who.status());
  state::AuthChange logged = change;
  logged.password.clear();
  node_.users().change(*who, change,
                       [this, call, requester = access_.requester(call), logged](const Status& status, Index) {
                         if (!status.is_ok()) return call->finish(status);
                         log_auth_change(*world_.log, requester, logged);
                         call->reply(encode_header_only(header()));
                       },
                       call_active(call));
}

void AuthService::hash_password_and_propose(net::CallRef call, std::string password, state::AuthChange change) {
  passwords_.hash(std::move(password), [this, call, change = std::move(change)](Result<std::string> hash) mutable {
    if (call->done()) return;
    if (!hash.is_ok()) return call->finish(hash.status());
    change.password = std::move(*hash);
    propose_change(call, change);
  });
}

void AuthService::add_routes(net::Router& router) {
  router.add_unary("/etcdserverpb.Auth/AuthEnable",
                   [this](net::CallRef call, Bytes) { propose_change(call, change_of(Kind::kEnable)); });
  router.add_unary("/etcdserverpb.Auth/AuthDisable",
                   [this](net::CallRef call, Bytes) { propose_change(call, change_of(Kind::kDisable)); });
  router.add_unary("/etcdserverpb.Auth/AuthStatus", [this](net::CallRef call, Bytes) {
    access_.with_caller(call, [this, call](const Result<state::Caller>& who) {
      if (!who.is_ok()) return call->finish(who.status());
      node_.barrier().wait([this, call](const Status& status) {
        if (!status.is_ok()) return call->finish(status);
        AuthStatusResponse reply;
        fill(reply.mutable_header(), header());
        reply.set_enabled(node_.state().auth().enabled());
        reply.set_authrevision(node_.state().auth().revision());
        call->reply(serialize(reply));
      });
    });
  });
  router.add_unary("/etcdserverpb.Auth/Authenticate",
                   [this](net::CallRef call, Bytes in) { authenticate(std::move(call), in, false); });
  router.add_unary("/fairleadpb.Diagnostics/SignIn",
                   [this](net::CallRef call, Bytes in) { authenticate(std::move(call), in, true); });
  router.add_unary("/fairleadpb.Diagnostics/SignOut", [this](net::CallRef call, Bytes) {
    access_.sign_out(*call);
    call->reply(Bytes());
  });
  add_users(router);
  add_roles(router);
}

// ---- log-in

void AuthService::authenticate(net::CallRef call, const Bytes& in, bool local) {
  AuthenticateRequest request;
  if (Status s = parse(in, request); !s.is_ok()) return call->finish(s);
  auto attempt = std::make_shared<LoginAttempt>();
  attempt->call = std::move(call);
  attempt->name = request.name();
  attempt->password = request.password();
  attempt->local = local;
  wipe(request.mutable_password());
  if (local && !access_.local_logins().allowed())
    return attempt->call->finish(failed_precondition("fairlead: the cluster has a leader again; sign in once more"));
  if (local) return log_in(attempt);
  node_.barrier().wait([this, attempt](const Status& status) {
    if (!status.is_ok()) return attempt->call->finish(retryable_if_stopping(node_, status));
    log_in(attempt);
  });
}

// Whether the user exists or the password is wrong: the same time, the same words.
void AuthService::log_in(std::shared_ptr<LoginAttempt> attempt) {
  if (attempt->call->done()) return;
  if (!node_.state().auth().enabled()) return attempt->call->finish(mvcc::err_auth_not_enabled());
  if (++attempt->tries > kLogInTriesMax) return attempt->call->finish(mvcc::err_auth_old_revision());
  const state::User* user = node_.state().auth().user(attempt->name);
  if (user && user->no_password) return attempt->call->finish(mvcc::err_no_password_user());
  attempt->auth_revision = node_.state().auth().revision();
  passwords_.check(user ? user->password : "", attempt->password,
                   [this, attempt](Result<bool> fits) {
                     if (!fits.is_ok()) return attempt->call->finish(fits.status());
                     if (!*fits) {
                       world_.log->warn("invalid authentication was requested", {{"user", attempt->name}});
                       return attempt->call->finish(mvcc::err_auth_failed());
                     }
                     if (!attempt->call->done()) issue_token(attempt);
                   },
                   {std::string(attempt->call->peer_address()), 2 * (attempt->name.size() + attempt->password.size()),
                    [call = attempt->call] { return call->done(); }});
}

void AuthService::issue_token(std::shared_ptr<LoginAttempt> attempt) {
  auto reply_with = [this, attempt](const std::string& token) {
    // The password that was checked may be the user's no more.
    if (node_.state().auth().revision() != attempt->auth_revision) return log_in(attempt);
    AuthenticateResponse reply;
    fill(reply.mutable_header(), header());
    reply.set_token(token);
    attempt->call->reply(serialize(reply));
  };
  if (attempt->local) {
    const std::string token = random_letters(*world_.random) + ".local";
    access_.local_logins().add(token, attempt->name);
    return reply_with(token);
  }
  if (access_.identities().jwt()) {
    access_.identities().issue(attempt->name, attempt->auth_revision, [attempt, reply_with](Result<std::string> token) {
      if (!token.is_ok()) return attempt->call->finish(token.status());
      reply_with(*token);
    });
    return;
  }
  state::AuthChange change = change_of(Kind::kToken, attempt->name);
  change.token = random_letters(*world_.random);
  node_.users().change(state::Caller(), change,
                       [this, attempt, reply_with, letters = change.token](const Status& status, Index entry) {
                         if (!status.is_ok()) return attempt->call->finish(retryable_if_stopping(node_, status));
                         reply_with(letters + "." + std::to_string(entry.value));
                       },
                       call_active(attempt->call));
}

// ---- users

void AuthService::add_users(net::Router& router) {
  router.add_unary("/etcdserverpb.Auth/UserAdd", [this](net::CallRef call, Bytes in) {
    AuthUserAddRequest request;
    if (Status s = parse(in, request); !s.is_ok()) return call->finish(s);
    if (request.name().empty()) return call->finish(mvcc::err_user_empty());
    state::AuthChange change = change_of(Kind::kUserAdd, request.name());
    change.no_password = request.options().no_password();
    if (change.no_password) return propose_change(call, change);
    std::string password = request.password();
    wipe(request.mutable_password());
    hash_password_and_propose(call, std::move(password), std::move(change));
  });
  router.add_unary("/etcdserverpb.Auth/UserChangePassword",
                   [this](net::CallRef call, Bytes in) { change_password(std::move(call), in); });
  router.add_unary("/etcdserverpb.Auth/UserDelete", [this](net::CallRef call, Bytes in) {
    AuthUserDeleteRequest request;
    if (Status s = parse(in, request); !s.is_ok()) return call->finish(s);
    propose_change(call, change_of(Kind::kUserDelete, request.name()));
  });
  router.add_unary("/etcdserverpb.Auth/UserGrantRole", [this](net::CallRef call, Bytes in) {
    AuthUserGrantRoleRequest request;
    if (Status s = parse(in, request); !s.is_ok()) return call->finish(s);
    propose_change(call, change_of(Kind::kUserGrant, request.user(), request.role()));
  });
  router.add_unary("/etcdserverpb.Auth/UserRevokeRole", [this](net::CallRef call, Bytes in) {
    AuthUserRevokeRoleRequest request;
    if (Status s = parse(in, request); !s.is_ok()) return call->finish(s);
    propose_change(call, change_of(Kind::kUserRevoke, request.name(), request.role()));
  });
  router.add_unary("/etcdserverpb.Auth/UserGet", [this](net::CallRef call, Bytes in) {
    AuthUserGetRequest request;
    if (Status s = parse(in, request); !s.is_ok()) return call->finish(s);
    Result<state::Caller> who = caller(call);
    if (!who.is_ok()) return call->finish(who.status());
    node_.barrier().wait([this, call, who = *who, name = request.name()](const Status& barrier) {
      Status status = barrier;
      // Everybody may know what they are.
      if (status.is_ok() && name != who.user) status = node_.state().check_admin(who);
      const state::User* user = node_.state().auth().user(name);
      if (status.is_ok() && !user) status = mvcc::err_user_not_found();
      if (!status.is_ok()) return call->finish(status);
      AuthUserGetResponse reply;
      fill(reply.mutable_header(), header());
      for (const std::string& role : user->roles) reply.add_roles(role);
      call->reply(serialize(reply));
    });
  });
  router.add_unary("/etcdserverpb.Auth/UserList", [this](net::CallRef call, Bytes) {
    node_.barrier().wait([this, call](const Status& status) {
      if (!status.is_ok()) return call->finish(status);
      AuthUserListResponse reply;
      fill(reply.mutable_header(), header());
      for (const auto& [name, user] : node_.state().auth().users()) reply.add_users(name);
      call->reply(serialize(reply));
    });
  });
}

// A client may bring the hash itself, as base64.
void AuthService::change_password(net::CallRef call, const Bytes& in) {
  AuthUserChangePasswordRequest request;
  if (Status s = parse(in, request); !s.is_ok()) return call->finish(s);
  state::AuthChange change = change_of(Kind::kUserPassword, request.name());
  if (!request.password().empty()) {
    std::string password = request.password();
    wipe(request.mutable_password());
    return hash_password_and_propose(call, std::move(password), std::move(change));
  }
  if (std::optional<std::string> hash = decode_base64(request.hashedpassword())) {
    change.password = std::move(*hash);
  } else {
    const state::User* user = node_.state().auth().user(request.name());
    if (!user || !user->no_password)
      return call->finish(user ? mvcc::err_no_password_user() : mvcc::err_user_not_found());
  }
  propose_change(call, change);
}

// ---- roles

void AuthService::add_roles(net::Router& router) {
  router.add_unary("/etcdserverpb.Auth/RoleAdd", [this](net::CallRef call, Bytes in) {
    AuthRoleAddRequest request;
    if (Status s = parse(in, request); !s.is_ok()) return call->finish(s);
    propose_change(call, change_of(Kind::kRoleAdd, request.name()));
  });
  router.add_unary("/etcdserverpb.Auth/RoleDelete", [this](net::CallRef call, Bytes in) {
    AuthRoleDeleteRequest request;
    if (Status s = parse(in, request); !s.is_ok()) return call->finish(s);
    propose_change(call, change_of(Kind::kRoleDelete, request.role()));
  });
  router.add_unary("/etcdserverpb.Auth/RoleGrantPermission", [this](net::CallRef call, Bytes in) {
    AuthRoleGrantPermissionRequest request;
    if (Status s = parse(in, request); !s.is_ok()) return call->finish(s);
    if (!request.has_perm()) return call->finish(mvcc::err_permission_not_given());
    state::AuthChange change = change_of(Kind::kRoleGrant, request.name());
    change.permission = {request.perm().permtype(), request.perm().key(), request.perm().range_end()};
    propose_change(call, change);
  });
  router.add_unary("/etcdserverpb.Auth/RoleRevokePermission", [this](net::CallRef call, Bytes in) {
    AuthRoleRevokePermissionRequest request;
    if (Status s = parse(in, request); !s.is_ok()) return call->finish(s);
    state::AuthChange change = change_of(Kind::kRoleRevoke, request.role());
    change.permission = {0, request.key(), request.range_end()};
    propose_change(call, change);
  });
  router.add_unary("/etcdserverpb.Auth/RoleGet", [this](net::CallRef call, Bytes in) {
    AuthRoleGetRequest request;
    if (Status s = parse(in, request); !s.is_ok()) return call->finish(s);
    Result<state::Caller> who = caller(call);
    if (!who.is_ok()) return call->finish(who.status());
    node_.barrier().wait([this, call, who = *who, name = request.role()](const Status& barrier) {
      const state::Auth& auth = node_.state().auth();
      Status status = barrier;
      if (status.is_ok() && !auth.has_role(who.user, name)) status = node_.state().check_admin(who);
      auto role = auth.roles().find(name);
      if (status.is_ok() && role == auth.roles().end()) status = mvcc::err_role_not_found();
      if (!status.is_ok()) return call->finish(status);
      AuthRoleGetResponse reply;
      fill(reply.mutable_header(), header());
      if (name == "root") {
        add_permission(reply, {state::Permission::kReadWrite, "", std::string(1, '\0')});
      } else {
        for (const state::Permission& permission : role->second.permissions) add_permission(reply, permission);
      }
      call->reply(serialize(reply));
    });
  });
  router.add_unary("/etcdserverpb.Auth/RoleList", [this](net::CallRef call, Bytes) {
    node_.barrier().wait([this, call](const Status& status) {
      if (!status.is_ok()) return call->finish(status);
      AuthRoleListResponse reply;
      fill(reply.mutable_header(), header());
      for (const auto& [name, role] : node_.state().auth().roles()) reply.add_roles(name);
      call->reply(serialize(reply));
    });
  });
}

}  // namespace fairlead::api
