#include "operator/member/replication.h"

#include <grpcpp/generic/generic_stub.h>

#include <algorithm>
#include <chrono>
#include <future>

#include "operator/member/channel.h"
#include "proto/rpc.pb.h"

namespace fairlead::member {

namespace {

using Deadline = std::chrono::system_clock::time_point;

Deadline after_ms(int ms) { return std::chrono::system_clock::now() + std::chrono::milliseconds(ms); }

template <typename Response, typename Request>
Result<Response> call(const std::shared_ptr<grpc::Channel>& channel, const std::string& method, const Request& request,
                      Deadline deadline) {
  grpc::ClientContext context;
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

// An etcd that hides its status from anonymous callers has users, so it is not empty.
plan::SourceState read_etcd(const std::string& endpoint, const std::shared_ptr<grpc::Channel>& channel,
                            Deadline deadline) {
  const auto status = call<etcdserverpb::StatusResponse>(channel, "/etcdserverpb.Maintenance/Status",
                                                         etcdserverpb::StatusRequest(), deadline);
  if (status.code() == Code::kUnavailable || status.code() == Code::kDeadlineExceeded ||
      status.code() == Code::kUnimplemented)
    return no_answer(endpoint, status.status());
  plan::SourceState source{.answered = true, .is_etcd = true};
  source.state.role = plan::Role::kPrimary;
  source.state.revision = status.is_ok() ? status->header().revision() : INT64_MAX;
  const auto is_fence = [](const std::string& error) { return error.find("alarm:CORRUPT") != std::string::npos; };
  if (status.is_ok() && std::ranges::any_of(status->errors(), is_fence)) source.state.role = plan::Role::kDemoted;
  return source;
}

plan::SourceState read_endpoint(const std::string& endpoint, const Credentials* given, Deadline deadline) {
  static const Credentials kSystemRoots;
  const size_t scheme = endpoint.find("://");
  std::string address = scheme == std::string::npos ? endpoint : endpoint.substr(scheme + 3);
  while (address.ends_with('/')) address.pop_back();
  const Credentials* credentials = endpoint.starts_with("http://") ? nullptr : given;
  if (credentials == nullptr && endpoint.starts_with("https://")) credentials = &kSystemRoots;
  const auto channel = open_channel("dns:///" + address, credentials);
  const auto status = call<fairleadpb::ReplicationStatus>(channel, "/fairleadpb.Replication/Status",
                                                          fairleadpb::ReplicationStatusRequest(), deadline);
  if (status.code() == Code::kUnimplemented) return read_etcd(endpoint, channel, deadline);
  if (!status.is_ok()) return no_answer(endpoint, status.status());
  return {.answered = true, .state = replication_state(*status)};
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
                               .records_ancestry = !status.ancestry().empty(),
                               .lacks_copy = status.seeding() && status.complete_revision() == 0,
                               .gated = status.gated(),
                               .any_gated = status.gated(),
                               .instance = status.instance(),
                               .epoch = status.epoch()};
  for (const fairleadpb::Branch& branch : status.ancestry())
    state.ancestry.push_back({branch.id(), static_cast<plan::Origin>(branch.origin()), branch.branch_revision()});
  for (const fairleadpb::Timeline& timeline : status.timelines()) {
    const plan::Origin promotion = timeline.forced() ? plan::Origin::kForcedPromotion : plan::Origin::kSwitchover;
    if (!state.records_ancestry)
      state.ancestry.push_back(
          {timeline.id(), state.timelines.empty() ? plan::Origin::kUnknown : promotion, timeline.branch_revision()});
    state.timelines.push_back(timeline.id());
    state.forced = timeline.forced();
  }
  return state;
}

plan::SourceState read_source(const Source& source) {
  const Deadline deadline = after_ms(kCallTimeoutMs);
  std::vector<std::future<plan::SourceState>> answers;
  answers.reserve(source.endpoints.size());
  for (const std::string& endpoint : source.endpoints)
    answers.push_back(std::async(std::launch::async, read_endpoint, endpoint, source.credentials.get(), deadline));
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
