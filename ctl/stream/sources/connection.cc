#include "ctl/stream/sources/connection.h"

#include <grpcpp/generic/generic_stub.h>

#include <algorithm>

namespace fairlead::ctl {

GrpcConnection::GrpcConnection(std::string name, ClientOptions options, const ClientOptions& fallback)
    : name_(std::move(name)), client_(std::move(options), Client::Unconnected()) {
  if (!fallback.user.empty()) client_.add_login(fallback.user, fallback.password);
}

grpc::Status GrpcConnection::send(std::string_view method, const google::protobuf::MessageLite& request,
                                  google::protobuf::MessageLite& response) {
  constexpr std::chrono::nanoseconds kHashTimeout = std::chrono::minutes(30);
  const std::chrono::nanoseconds timeout(options().command_timeout_nanos);
  const Client::MemberCall how{
      .timeout = method == replicator::kHashMethod ? kHashTimeout : std::min(timeout, kHashTimeout),
      .needs_root = true};
  const std::string path(method);
  return client_.call_member(endpoint(), how, [&](const auto& channel, grpc::ClientContext* context) {
    grpc::TemplatedGenericStub<google::protobuf::MessageLite, google::protobuf::MessageLite> stub(channel);
    grpc::CompletionQueue queue;
    const auto call = stub.PrepareUnaryCall(context, path, request, &queue);
    call->StartCall();
    grpc::Status status;
    void* tag = this;
    call->Finish(&response, &status, tag);
    for (bool ok = false; queue.Next(&tag, &ok);) queue.Shutdown();
    sent_ = !never_sent(status, *context, endpoint()) && !is_learner_error(status);
    return status;
  });
}

// A new connection reads the certificate files again.
Status GrpcConnection::invoke(std::string_view method, const google::protobuf::MessageLite& request,
                              google::protobuf::MessageLite& response) {
  for (size_t tried = 1;; ++tried) {
    grpc::Status status = send(method, request, response);
    if (is_access_error(status) && !options().tls.cert.empty()) {
      client_.disconnect(endpoint());
      status = send(method, request, response);
    }
    Status error = error_of(status);
    if (error.code() != Code::kUnavailable && error.code() != Code::kDeadlineExceeded) return error;
    client_.disconnect(endpoint());
    current_ = (current_ + 1) % options().endpoints.size();
    if (sent_ || tried == options().endpoints.size()) return error;
  }
}

Status GrpcConnection::error_of(const grpc::Status& status) const {
  if (status.ok()) return {};
  auto code = static_cast<Code>(status.error_code());
  const bool stale_token =
      client_.has_login() && (code == Code::kUnauthenticated || is_etcd_error(status, "revision of auth store is old"));
  if (code == Code::kCancelled || is_learner_error(status) || stale_token) code = Code::kUnavailable;
  if (code == Code::kUnknown && is_access_error(status)) code = Code::kPermissionDenied;
  const bool no_response = is_connection_failure(status) || is_unknown_name(status) || code == Code::kDeadlineExceeded;
  std::string text = no_response ? short_error(status) : status.error_message();
  if (code == Code::kUnimplemented)
    text =
        "the server does not support replication, which needs Fairlead with feature level 7: check the endpoint, or "
        "upgrade it";
  if (is_access_error(status) && !stale_token)
    text += "; replication needs the credentials of a user with the root role";
  if (name_ == "target" && status.error_message().starts_with("etcdserver: authentication failed"))
    text += "; a standby has the source's passwords as of its last update, so pass that password in --to-user";
  return {code, name_ + " " + endpoint() + ": " + text};
}

}  // namespace fairlead::ctl
