#include "operator/member/auth.h"

#include <chrono>

#include "operator/member/channel.h"
#include "proto/rpc.grpc.pb.h"

namespace fairlead::member {
namespace {

using etcdserverpb::Auth;

constexpr const char* kRoot = "root";  // the user, and the role that may do everything

template <typename Reply, typename Request>
Result<Reply> call(Auth::Stub& auth, grpc::Status (Auth::Stub::*method)(grpc::ClientContext*, const Request&, Reply*),
                   const Request& request) {
  grpc::ClientContext context;
  context.set_deadline(std::chrono::system_clock::now() + std::chrono::milliseconds(kChangeTimeoutMs));
  Reply reply;
  RETURN_IF_ERROR(to_status((auth.*method)(&context, request, &reply)));
  return reply;
}

// Treats "already exists" as success, because an earlier attempt may have created the object.
Status ignore_already_exists(const Status& status) {
  return status.message().find("already exists") != std::string::npos ? Status() : status;
}

}  // namespace

Result<AuthState> read_auth_state(const std::shared_ptr<grpc::Channel>& channel, const std::string& password) {
  const auto auth = Auth::NewStub(channel);
  ASSIGN_OR_RETURN(const auto status, call(*auth, &Auth::Stub::AuthStatus, etcdserverpb::AuthStatusRequest()));
  AuthState state{status.enabled(), false};
  if (!state.enabled || password.empty()) return state;
  etcdserverpb::AuthenticateRequest login;
  login.set_name(kRoot);
  login.set_password(password);
  state.accepted = call(*auth, &Auth::Stub::Authenticate, login).is_ok();
  return state;
}

Status enable_auth(const std::shared_ptr<grpc::Channel>& channel, const std::string& password) {
  const auto auth = Auth::NewStub(channel);
  etcdserverpb::AuthUserAddRequest user;
  user.set_name(kRoot);
  user.set_password(password);
  const Status added = call(*auth, &Auth::Stub::UserAdd, user).status();
  RETURN_IF_ERROR(ignore_already_exists(added));
  if (!added.is_ok()) {
    etcdserverpb::AuthUserChangePasswordRequest change;
    change.set_name(kRoot);
    change.set_password(password);
    RETURN_IF_ERROR(call(*auth, &Auth::Stub::UserChangePassword, change).status());
  }
  etcdserverpb::AuthRoleAddRequest role;
  role.set_name(kRoot);
  RETURN_IF_ERROR(ignore_already_exists(call(*auth, &Auth::Stub::RoleAdd, role).status()));
  etcdserverpb::AuthUserGrantRoleRequest grant;
  grant.set_user(kRoot);
  grant.set_role(kRoot);
  RETURN_IF_ERROR(call(*auth, &Auth::Stub::UserGrantRole, grant).status());
  return call(*auth, &Auth::Stub::AuthEnable, etcdserverpb::AuthEnableRequest()).status();
}

Status disable_auth(const std::shared_ptr<grpc::Channel>& channel) {
  const auto auth = Auth::NewStub(channel);
  return call(*auth, &Auth::Stub::AuthDisable, etcdserverpb::AuthDisableRequest()).status();
}

}  // namespace fairlead::member
