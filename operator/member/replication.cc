#include "operator/member/replication.h"

#include <grpcpp/generic/generic_stub.h>
#include <grpcpp/impl/codegen/proto_utils.h>

#include <algorithm>
#include <chrono>
#include <future>

#include "base/timeline/messages.h"
#include "operator/member/channel.h"
#include "proto/rpc.pb.h"

namespace fairlead::member {

namespace {

using Deadline = std::chrono::system_clock::time_point;

Deadline after_ms(int ms) { return std::chrono::system_clock::now() + std::chrono::milliseconds(ms); }

template <typename Response, typename Request>
Result<Response> call(const std::shared_ptr<grpc::Channel>& channel, const std::string& method, const Request& request,
                      Deadline deadline, const std::string& token = "") {
  grpc::ClientContext context;
  if (!token.empty()) context.AddMetadata("token", token);
  context.set_deadline(deadline);
  grpc::CompletionQueue queue;
  Response response;
  grpc::Status status;
  const auto reader =
      grpc::TemplatedGenericStub<Request, Response>(channel).PrepareUnaryCall(&context, method, request, &queue);
  reader->StartCall();
  reader->Finish(&response, &status, &queue);
  void* tag = nullptr;
  bool ok = false;
  queue.Next(&tag, &ok);
  queue.Shutdown();
  while (queue.Next(&tag, &ok)) {
  }
  RETURN_IF_ERROR(to_status(status));
  return response;
}

plan::SourceState no_answer(const std::string& endpoint, const Status& status) {
  constexpr size_t kErrorBytesMax = 200;
  const bool late = status.code() == Code::kDeadlineExceeded;
  return {.error = endpoint + ": " +
                   (late ? "no quorum responded within " + std::to_string(kCallTimeoutMs) + " ms"
                         : std::string(status.message().substr(0, kErrorBytesMax)))};
}

bool needs_login(const Status& status) {
  return status.code() == Code::kInvalidArgument || status.code() == Code::kUnauthenticated ||
         status.code() == Code::kPermissionDenied;
}

Result<plan::SourceState> read_etcd(const std::shared_ptr<grpc::Channel>& channel, const std::string& token,
                                    Deadline deadline) {
  ASSIGN_OR_RETURN(const auto status,
                   call<etcdserverpb::StatusResponse>(channel, "/etcdserverpb.Maintenance/Status",
                                                      etcdserverpb::StatusRequest(), deadline, token));
  if (status.leader() == 0) return unavailable("etcdserver: no leader");
  const auto is_fence = [](const std::string& error) { return error.find("alarm:CORRUPT") != std::string::npos; };
  plan::SourceState source{.answered = true, .is_etcd = true};
  source.state.role = std::ranges::any_of(status.errors(), is_fence) ? plan::Role::kDemoted : plan::Role::kPrimary;
  source.state.revision = status.header().revision();
  return source;
}

Result<plan::SourceState> read_state(const std::shared_ptr<grpc::Channel>& channel, const std::string& token,
                                     Deadline deadline) {
  const auto status = call<fairleadpb::ReplicationStatus>(channel, "/fairleadpb.Replication/Status",
                                                          fairleadpb::ReplicationStatusRequest(), deadline, token);
  if (status.code() == Code::kUnimplemented) return read_etcd(channel, token, deadline);
  RETURN_IF_ERROR(status.status());
  return plan::SourceState{.answered = true, .state = replication_state(*status)};
}

std::shared_ptr<grpc::Channel> connect_to(const std::string& endpoint, const Credentials* given) {
  static const Credentials kSystemRoots;
  const size_t scheme = endpoint.find("://");
  std::string address = scheme == std::string::npos ? endpoint : endpoint.substr(scheme + 3);
  while (address.ends_with('/')) address.pop_back();
  const Credentials* credentials = endpoint.starts_with("http://") ? nullptr : given;
  if (credentials == nullptr && endpoint.starts_with("https://")) credentials = &kSystemRoots;
  return open_channel("dns:///" + address, credentials);
}

}  // namespace

plan::ReplicationState replication_state(const fairleadpb::ReplicationStatus& status) {
  using enum plan::Role;
  using Reply = fairleadpb::ReplicationStatus;
  plan::ReplicationState state{.role = status.role() == Reply::PRIMARY   ? kPrimary
                                       : status.role() == Reply::STANDBY ? kStandby
                                                                         : kDemoted,
                               .seeding = status.seeding(),
                               .switchover = status.switchover() != 0,
                               .revision = status.revision(),
                               .lag_revisions = status.lag_revisions(),
                               .lag_ms = status.lag_ms(),
                               .ancestry = ancestry_from_status(status),
                               .records_ancestry = !status.ancestry().empty(),
                               .lacks_copy = status.seeding() && status.complete_revision() == 0,
                               .gated = status.gated(),
                               .any_gated = status.gated(),
                               .instance = status.instance(),
                               .epoch = status.epoch(),
                               .has_v2_writes = status.has_v2_writes()};
  for (const fairleadpb::Timeline& timeline : status.timelines()) {
    state.timelines.push_back(timeline.id());
    state.forced = timeline.forced();
  }
  return state;
}

plan::SourceState SourceReader::read_endpoint(const Source& source, const std::string& endpoint) {
  const std::string key = endpoint + '\0' + source.user + '\0' + source.password;
  std::string token;
  if (const std::lock_guard lock(mutex_); tokens_.contains(key)) token = tokens_.at(key);
  const auto channel = connect_to(endpoint, source.credentials.get());
  Result<plan::SourceState> state = read_state(channel, token, after_ms(kCallTimeoutMs));
  if (needs_login(state.status()) && !source.password.empty()) {
    etcdserverpb::AuthenticateRequest request;
    request.set_name(source.user);
    request.set_password(source.password);
    const auto login = call<etcdserverpb::AuthenticateResponse>(channel, "/etcdserverpb.Auth/Authenticate", request,
                                                                after_ms(kCallTimeoutMs));
    token = login.is_ok() ? login->token() : "";
    {
      const std::lock_guard lock(mutex_);
      if (tokens_.size() >= kTokensMax) tokens_.clear();
      tokens_[key] = token;
    }
    state = login.is_ok() ? read_state(channel, token, after_ms(kCallTimeoutMs)) : login.status();
  }
  return state.is_ok() ? *std::move(state) : no_answer(endpoint, state.status());
}

plan::SourceState SourceReader::read(const Source& source) {
  std::vector<std::future<plan::SourceState>> answers;
  answers.reserve(source.endpoints.size());
  for (const std::string& endpoint : source.endpoints)
    answers.push_back(std::async(std::launch::async, [&] { return read_endpoint(source, endpoint); }));
  plan::SourceState result;
  for (std::future<plan::SourceState>& pending : answers) {
    plan::SourceState answer = pending.get();
    const bool serves = answer.answered && result.state.gated && !answer.state.gated;
    if (serves || (!result.answered && (answer.answered || result.error.empty()))) result = std::move(answer);
  }
  return result;
}

Status demote_cluster(const Target& voter, const Demotion& demotion) {
  fairleadpb::ChangeRoleRequest request;
  request.set_action(fairleadpb::ChangeRoleRequest::DEMOTE);
  request.set_epoch(demotion.epoch);
  request.set_id(demotion.timeline);
  request.set_target(demotion.instance);
  return call<fairleadpb::ReplicationStatus>(open_channel(voter.endpoint, voter.credentials.get(), voter.host),
                                             "/fairleadpb.Replication/ChangeRole", request, after_ms(kChangeTimeoutMs))
      .status();
}

}  // namespace fairlead::member
