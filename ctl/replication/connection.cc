#include "ctl/replication/connection.h"

#include <grpcpp/generic/generic_stub.h>

#include <algorithm>

namespace fairlead::ctl {
namespace {

// Older etcd releases do not translate the auth errors of the Maintenance service.
bool needs_login(const grpc::Status& status) {
  return status.error_message().starts_with("auth: ") || is_token_error(status) ||
         is_etcd_error(status, "user name not found") || is_etcd_error(status, "permission denied");
}

}  // namespace

GrpcConnection::GrpcConnection(std::string name, ClientOptions options, const ClientOptions& fallback)
    : name_(std::move(name)),
      options_(std::move(options)),
      channel_(open_channel(options_, endpoint(), true)),
      token_(options_.token) {
  for (const ClientOptions* from : {&options_, &fallback})
    if (!from->user.empty()) logins_.emplace_back(from->user, from->password);
}

void GrpcConnection::prepare(grpc::ClientContext& context) const {
  if (!token_.empty()) context.AddMetadata("token", token_);
  context.AddMetadata("hasleader", "true");
}

grpc::Status GrpcConnection::send(std::string_view method, const google::protobuf::MessageLite& request,
                                  google::protobuf::MessageLite& response) {
  constexpr std::chrono::nanoseconds kHashTimeout = std::chrono::minutes(30);
  const std::chrono::nanoseconds timeout(options_.command_timeout_nanos);
  grpc::ClientContext context;
  prepare(context);
  context.set_deadline(std::chrono::system_clock::now() +
                       (method == replicator::kHashMethod ? kHashTimeout : std::min(timeout, kHashTimeout)));
  grpc::TemplatedGenericStub<google::protobuf::MessageLite, google::protobuf::MessageLite> stub(channel_);
  grpc::CompletionQueue queue;
  const std::string path(method);
  const auto call = stub.PrepareUnaryCall(&context, path, request, &queue);
  call->StartCall();
  grpc::Status status;
  void* tag = this;
  call->Finish(&response, &status, tag);
  for (bool ok = false; queue.Next(&tag, &ok);) queue.Shutdown();
  sent_ = !never_sent(status, context, endpoint()) && !is_learner_error(status);
  return status;
}

grpc::Status GrpcConnection::log_in() {
  token_.clear();
  pb::AuthenticateRequest request;
  request.set_name(logins_.front().first);
  request.set_password(logins_.front().second);
  pb::AuthenticateResponse response;
  const grpc::Status status = send("/etcdserverpb.Auth/Authenticate", request, response);
  token_ = response.token();
  return is_etcd_error(status, "authentication is not enabled") ? grpc::Status() : status;
}

Status GrpcConnection::invoke(std::string_view method, const google::protobuf::MessageLite& request,
                              google::protobuf::MessageLite& response) {
  for (size_t tried = 1;; ++tried) {
    grpc::Status status = send(method, request, response);
    bool rejected = needs_login(status);
    // Each login gets two attempts, because a change of users may invalidate a new token.
    for (size_t i = 0; rejected && i < 2 * logins_.size(); ++i) {
      if (i > 0) std::ranges::rotate(logins_, logins_.begin() + 1);
      status = log_in();
      if (status.ok()) status = send(method, request, response);
      rejected = needs_login(status) || status.error_message().starts_with("etcdserver: authentication failed");
    }
    Status error = error_of(status);
    if (error.code() != Code::kUnavailable && error.code() != Code::kDeadlineExceeded) return error;
    // A new channel also reads renewed certificates.
    current_ = (current_ + 1) % options_.endpoints.size();
    channel_ = open_channel(options_, endpoint(), true);
    if (sent_ || tried == options_.endpoints.size()) return error;
  }
}

Status GrpcConnection::error_of(const grpc::Status& status) const {
  if (status.ok()) return {};
  auto code = static_cast<Code>(status.error_code());
  const bool stale_token =
      !logins_.empty() && (code == Code::kUnauthenticated || is_etcd_error(status, "revision of auth store is old"));
  if (code == Code::kCancelled || is_learner_error(status) || stale_token) code = Code::kUnavailable;
  if (code == Code::kUnknown && needs_login(status)) code = Code::kPermissionDenied;
  const bool no_response = is_connection_failure(status) || is_unknown_name(status) || code == Code::kDeadlineExceeded;
  std::string text = no_response ? short_error(status) : status.error_message();
  if (code == Code::kUnimplemented)
    text =
        "the server does not support replication, which needs Fairlead with feature level 7: check the endpoint, or "
        "upgrade it";
  if (needs_login(status) && !stale_token) text += "; replication needs the credentials of a user with the root role";
  if (name_ == "target" && status.error_message().starts_with("etcdserver: authentication failed"))
    text += "; a standby has the source's passwords as of its last update, so pass that password in --to-user";
  return {code, name_ + " " + endpoint() + ": " + text};
}

}  // namespace fairlead::ctl
