#include <grpcpp/generic/generic_stub.h>
#include <grpcpp/grpcpp.h>

#include <algorithm>
#include <chrono>

#include "operator/member/auth.h"
#include "operator/member/channel.h"
#include "operator/member/member.h"
#include "operator/member/registry.h"
#include "operator/member/replication.h"
#include "proto/fairlead.grpc.pb.h"
#include "proto/replication.pb.h"
#include "proto/rpc.grpc.pb.h"

namespace fairlead::member {
namespace {

std::string describe(const grpc::Status& status) {
  constexpr size_t kErrorBytesMax = 200;
  if (status.error_code() == grpc::StatusCode::DEADLINE_EXCEEDED) {
    return "no response within " + std::to_string(kCallTimeoutMs) + " ms";
  }
  return status.error_message().substr(0, kErrorBytesMax);
}

std::shared_ptr<grpc::Channel> open_channel(const Target& target) {
  return member::open_channel(target.endpoint, target.credentials.get(), target.host);
}

void add_guards(const Guards& guards, grpc::ClientContext* context) {
  if (!guards.request_id.empty()) context->AddMetadata("fairlead-request-id", guards.request_id);
  if (!guards.expected_members.empty()) context->AddMetadata("fairlead-members", guards.expected_members);
  if (guards.fence != 0) context->AddMetadata("fairlead-fence", std::to_string(guards.fence));
}

// The calls to one member, in flight at the same time.
struct Calls {
  std::unique_ptr<etcdserverpb::Maintenance::Stub> maintenance;
  std::unique_ptr<etcdserverpb::Cluster::Stub> cluster;
  std::unique_ptr<fairleadpb::Probe::Stub> probe;
  grpc::ClientContext status_context, list_context, write_context, role_context;
  etcdserverpb::StatusResponse status_reply;
  etcdserverpb::MemberListResponse list_reply;
  fairleadpb::WriteProbeResponse write_reply;
  fairleadpb::ReplicationStatus role_reply;
  grpc::Status status_result, list_result, write_result, role_result;
  std::unique_ptr<grpc::ClientAsyncResponseReader<etcdserverpb::StatusResponse>> status_reader;
  std::unique_ptr<grpc::ClientAsyncResponseReader<etcdserverpb::MemberListResponse>> list_reader;
  std::unique_ptr<grpc::ClientAsyncResponseReader<fairleadpb::WriteProbeResponse>> write_reader;
  std::unique_ptr<grpc::ClientAsyncResponseReader<fairleadpb::ReplicationStatus>> role_reader;
  static constexpr size_t kCalls = 4;

  void start(const Target& target, std::chrono::system_clock::time_point deadline, grpc::CompletionQueue* queue) {
    const auto channel = open_channel(target);
    maintenance = etcdserverpb::Maintenance::NewStub(channel);
    cluster = etcdserverpb::Cluster::NewStub(channel);
    probe = fairleadpb::Probe::NewStub(channel);
    status_context.set_deadline(deadline);
    list_context.set_deadline(deadline);
    write_context.set_deadline(deadline);
    status_reader = maintenance->AsyncStatus(&status_context, etcdserverpb::StatusRequest(), queue);
    status_reader->Finish(&status_reply, &status_result, this);
    etcdserverpb::MemberListRequest request;
    request.set_linearizable(true);
    list_reader = cluster->AsyncMemberList(&list_context, request, queue);
    list_reader->Finish(&list_reply, &list_result, this);
    write_reader = probe->AsyncWrite(&write_context, fairleadpb::WriteProbeRequest(), queue);
    write_reader->Finish(&write_reply, &write_result, this);
    static const std::string kRoleMethod = "/fairleadpb.Replication/Status";
    role_context.set_deadline(deadline);
    role_reader =
        grpc::TemplatedGenericStub<fairleadpb::ReplicationStatusRequest, fairleadpb::ReplicationStatus>(channel)
            .PrepareUnaryCall(&role_context, kRoleMethod, {}, queue);
    role_reader->StartCall();
    role_reader->Finish(&role_reply, &role_result, this);
  }
};

void fill(const Calls& calls, Answer* answer) {
  if (!calls.status_result.ok()) {
    answer->error = describe(calls.status_result);
    return;
  }
  const etcdserverpb::StatusResponse& reply = calls.status_reply;
  answer->answered = true;
  answer->cluster_id = ClusterId(reply.header().cluster_id());
  answer->member_id = MemberId(reply.header().member_id());
  answer->leader_id = MemberId(reply.leader());
  answer->term = Term(reply.raftterm());
  answer->applied = Index(reply.raftappliedindex());
  answer->learner = reply.islearner();
  answer->version = reply.version();
  answer->db_size_bytes = reply.dbsize();
  answer->revision = reply.header().revision();
  answer->errors.assign(reply.errors().begin(), reply.errors().end());
  if (!calls.write_result.ok()) return;
  answer->fairlead_version = calls.write_reply.fairlead_version();
  answer->space_used_percent = static_cast<int>(calls.write_reply.space_used_percent());
  answer->history_percent = static_cast<int>(calls.write_reply.history_percent());
  if (!answer->fairlead_version.empty()) return;
  answer->fairlead_version = "0.1.0";  // the version of all releases that report neither field
  if (reply.dbsizequota() > 0)
    answer->space_used_percent = static_cast<int>(reply.dbsizeinuse() * 100 / reply.dbsizequota());
}

std::vector<ListedMember> listed(const google::protobuf::RepeatedPtrField<etcdserverpb::Member>& members) {
  std::vector<ListedMember> out;
  for (const etcdserverpb::Member& m : members) {
    out.push_back({MemberId(m.id()), m.name(), {m.peerurls().begin(), m.peerurls().end()}, m.islearner()});
  }
  return out;
}

void fill(const Calls& calls, const Answer& from, List* list) {
  list->asked = true;
  if (list->answered) return;
  if (!calls.list_result.ok()) {
    if (list->error.empty()) list->error = from.name + ": " + describe(calls.list_result);
    return;
  }
  if (from.learner) return;  // A learner's member list may be stale.
  list->answered = true;
  list->answered_by = from.name;
  list->members = listed(calls.list_reply.members());
}

void fill(const Calls& calls, const Answer& from, WriteProbe* write) {
  write->asked = true;
  if (write->answered) return;
  if (!calls.write_result.ok()) {
    if (write->error.empty()) write->error = from.name + ": " + describe(calls.write_result);
    return;
  }
  write->answered = true;
  write->answered_by = from.name;
  write->fence = calls.write_reply.fence();
}

void fill(const Calls& calls, plan::ReplicationState* state) {
  using enum plan::Role;
  // A release without this call cannot be anything but a primary.
  if (calls.role_result.error_code() == grpc::StatusCode::UNIMPLEMENTED && calls.status_result.ok())
    *state = {.role = kPrimary, .revision = calls.status_reply.header().revision()};
  if (!calls.role_result.ok()) return;
  const bool any_gated = state->any_gated;
  *state = replication_state(calls.role_reply);
  state->any_gated |= any_gated;
}

class GrpcClient : public Client {
 public:
  Round ask(const std::string& scope, const std::vector<Target>& targets, int64_t now_ms) override {
    Round round;
    std::vector<std::unique_ptr<Calls>> calls(std::min<size_t>(targets.size(), kTargetsMax));
    grpc::CompletionQueue queue;
    const auto deadline = std::chrono::system_clock::now() + std::chrono::milliseconds(kCallTimeoutMs);
    size_t in_flight = 0;
    for (size_t i = 0; i < calls.size(); ++i) {
      if (targets[i].endpoint.empty()) continue;
      calls[i] = std::make_unique<Calls>();
      calls[i]->start(targets[i], deadline, &queue);
      in_flight += Calls::kCalls;
    }
    // Every call has a deadline, so this loop terminates.
    void* tag = nullptr;
    bool ok = false;
    for (; in_flight > 0 && queue.Next(&tag, &ok); --in_flight) {
    }
    queue.Shutdown();
    while (queue.Next(&tag, &ok)) {
    }
    for (size_t i = 0; i < targets.size(); ++i) {
      Answer answer;
      answer.name = targets[i].name;
      if (i < calls.size() && calls[i] != nullptr) {
        answer.asked = true;
        fill(*calls[i], &answer);
        fill(*calls[i], answer, &round.list);
        fill(*calls[i], answer, &round.write);
        fill(*calls[i], &round.replication);
      } else {
        answer.error = "the pod has no IP address yet";
      }
      round.answers.push_back(std::move(answer));
    }
    silences_.note(scope, targets, round.answers, now_ms);
    return round;
  }

  void forget(const std::string& scope) override { silences_.forget(scope); }

  Result<Changed> change(const Target& voter, const Change& change) override {
    if (voter.endpoint.empty()) return unavailable("the pod has no IP address yet");
    const auto channel = open_channel(voter);
    grpc::ClientContext context;
    context.set_deadline(std::chrono::system_clock::now() + std::chrono::milliseconds(kChangeTimeoutMs));
    if (change.kind == ChangeKind::kMoveLeader) {
      etcdserverpb::MoveLeaderRequest request;
      request.set_targetid(change.id.value);
      etcdserverpb::MoveLeaderResponse reply;
      const auto stub = etcdserverpb::Maintenance::NewStub(channel);
      RETURN_IF_ERROR(to_status(stub->MoveLeader(&context, request, &reply)));
      return Changed{change.id, {}};
    }
    add_guards(change.guards, &context);
    const auto stub = etcdserverpb::Cluster::NewStub(channel);
    if (change.kind == ChangeKind::kAddLearner) {
      etcdserverpb::MemberAddRequest request;
      for (const std::string& url : change.peer_urls) request.add_peerurls(url);
      request.set_islearner(true);
      etcdserverpb::MemberAddResponse reply;
      RETURN_IF_ERROR(to_status(stub->MemberAdd(&context, request, &reply)));
      return Changed{MemberId(reply.member().id()), listed(reply.members())};
    }
    if (change.replaces) {
      fairleadpb::ReplaceMemberRequest request;
      request.set_id(change.replaces.value);
      request.set_learner_id(change.id.value);
      etcdserverpb::MemberAddResponse reply;
      const grpc::Status status = fairleadpb::Cluster::NewStub(channel)->ReplaceMember(&context, request, &reply);
      if (status.error_code() == grpc::StatusCode::UNIMPLEMENTED)
        return this->change(voter, {ChangeKind::kPromote, change.id, {}, change.guards});
      RETURN_IF_ERROR(to_status(status));
      return Changed{change.id, listed(reply.members())};
    }
    if (change.kind == ChangeKind::kPromote) {
      etcdserverpb::MemberPromoteRequest request;
      request.set_id(change.id.value);
      etcdserverpb::MemberPromoteResponse reply;
      RETURN_IF_ERROR(to_status(stub->MemberPromote(&context, request, &reply)));
      return Changed{change.id, listed(reply.members())};
    }
    if (change.kind == ChangeKind::kUpdate) {
      etcdserverpb::MemberUpdateRequest request;
      request.set_id(change.id.value);
      for (const std::string& url : change.peer_urls) request.add_peerurls(url);
      etcdserverpb::MemberUpdateResponse reply;
      RETURN_IF_ERROR(to_status(stub->MemberUpdate(&context, request, &reply)));
      return Changed{change.id, listed(reply.members())};
    }
    etcdserverpb::MemberRemoveRequest request;
    request.set_id(change.id.value);
    etcdserverpb::MemberRemoveResponse reply;
    RETURN_IF_ERROR(to_status(stub->MemberRemove(&context, request, &reply)));
    return Changed{change.id, listed(reply.members())};
  }

  Result<AuthState> auth_state(const Target& voter, const std::string& password) override {
    return read_auth_state(open_channel(voter), password);
  }
  Status set_auth(const Target& voter, const std::string& password) override {
    return password.empty() ? disable_auth(open_channel(voter)) : enable_auth(open_channel(voter), password);
  }

  plan::SourceState ask_source(const Source& source) override { return sources_.read(source); }
  Status demote(const Target& voter, const Demotion& demotion) override { return demote_cluster(voter, demotion); }

  Result<int> registry_size(const std::vector<std::string>& endpoints, const std::string& token) override {
    return read_registry_size(endpoints, token);
  }
  Status prepare_registry(const std::vector<std::string>& endpoints, const std::string& token, int size) override {
    return write_registry_size(endpoints, token, size);
  }

 private:
  SilenceLog silences_;
  SourceReader sources_;
};

}  // namespace

std::unique_ptr<Client> make_grpc_client() { return std::make_unique<GrpcClient>(); }

}  // namespace fairlead::member
