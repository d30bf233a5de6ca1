#include "server/api/members.h"

#include "base/text.h"
#include "proto/fairlead.pb.h"
#include "server/api/proto_util.h"

namespace fairlead::api {

using namespace etcdserverpb;
using state::MemberChange;

namespace {

Member to_proto(const state::Member& in) {
  Member out;
  out.set_id(in.id.value);
  out.set_name(in.name);
  out.set_islearner(in.is_learner);
  for (const std::string& url : in.peer_urls) out.add_peerurls(url);
  for (const std::string& url : in.client_urls) out.add_clienturls(url);
  return out;
}

// An operator's guards travel as metadata, so that etcd's messages stay what they are (docs/decisions/0005).
Status read_guards(const net::CallRef& call, MemberChange& change) {
  change.request_id = call->metadata("fairlead-request-id");
  change.expected_members = call->metadata("fairlead-members");
  std::string_view fence = call->metadata("fairlead-fence");
  if (fence.empty()) return {};
  change.fence = parse_integer<decltype(change.fence)>(fence).value_or(0);
  if (change.fence == 0) return invalid_argument("fairlead: fairlead-fence must be a positive integer");
  return {};
}

}  // namespace

// Proposes the change; the reply has the members after it, and `fill_response` adds what else it has.
template <typename Response, typename FillResponse>
void ClusterService::change_members(net::CallRef call, MemberChange change, FillResponse fill_response) {
  if (Status s = read_guards(call, change); !s.is_ok()) return call->finish(s);
  node_.membership().change(
      std::move(change), call->deadline(),
      [this, call, fill_response, requester = access_.requester(call)](const Status& status, const MemberChange* done) {
        if (!status.is_ok()) return call->finish(status);
        log_member_change(*world_.log, requester, *done);
        Response reply;
        fill(reply.mutable_header(), header(0));  // etcd leaves the revision out here
        for (const auto& [id, member] : node_.members()) *reply.add_members() = to_proto(member);
        fill_response(reply, *done);
        call->reply(serialize(reply));
      },
      call_active(call));
}

void ClusterService::replace_member(const net::CallRef& call, const Bytes& in) {
  fairleadpb::ReplaceMemberRequest request;
  if (Status s = parse(in, request); !s.is_ok()) return call->finish(s);
  if (request.id() == 0) return call->finish(state::err_member_not_found());
  const bool adds = !request.peer_urls().empty();
  if (adds == (request.learner_id() != 0))
    return call->finish(invalid_argument("fairlead: specify the new member with either peer_urls or learner_id"));
  MemberChange change;
  change.kind = adds ? MemberChange::Kind::kAdd : MemberChange::Kind::kPromote;
  change.id = MemberId(request.learner_id());
  change.peer_urls.assign(request.peer_urls().begin(), request.peer_urls().end());
  change.is_learner = adds;
  change.replaces = MemberId(request.id());
  change_members<MemberAddResponse>(call, std::move(change), [](MemberAddResponse& reply, const MemberChange& done) {
    reply.mutable_member()->set_id(done.id.value);
    for (const Member& member : reply.members())
      if (member.id() == done.id.value) *reply.mutable_member() = member;
  });
}

void ClusterService::add_routes(net::Router& router) {
  router.add_unary("/fairleadpb.Cluster/ReplaceMember",
                   [this](net::CallRef call, Bytes in) { replace_member(call, in); });
  router.add_unary("/fairleadpb.Cluster/Endpoints", [this](const net::CallRef& call, const Bytes&) {
    MemberListResponse reply;
    reply.mutable_header()->set_cluster_id(node_.cluster_id().value);
    for (const auto& [id, member] : node_.members())
      if (const Member whole = to_proto(member); !whole.islearner())
        *reply.add_members()->mutable_clienturls() = whole.clienturls();
    call->reply(serialize(reply));
  });
  router.add_unary("/etcdserverpb.Cluster/MemberList", [this](net::CallRef call, Bytes in) {
    MemberListRequest request;
    if (Status s = parse(in, request); !s.is_ok()) return call->finish(s);
    auto answer = [this, call](const Status& status) {
      if (!status.is_ok()) return call->finish(status);
      MemberListResponse reply;
      fill(reply.mutable_header(), header(0));
      for (const auto& [id, member] : node_.members()) *reply.add_members() = to_proto(member);
      call->reply(serialize(reply));
    };
    if (request.linearizable()) return node_.barrier().wait(answer);
    answer(Status());
  });
  router.add_unary("/etcdserverpb.Cluster/MemberAdd", [this](net::CallRef call, Bytes in) {
    MemberAddRequest request;
    if (Status s = parse(in, request); !s.is_ok()) return call->finish(s);
    MemberChange change;
    change.kind = MemberChange::Kind::kAdd;
    change.peer_urls.assign(request.peerurls().begin(), request.peerurls().end());
    change.is_learner = request.islearner();
    change_members<MemberAddResponse>(call, std::move(change), [](MemberAddResponse& reply, const MemberChange& done) {
      Member* added = reply.mutable_member();
      added->set_id(done.id.value);
      for (const std::string& url : done.peer_urls) added->add_peerurls(url);
      added->set_islearner(done.is_learner);
    });
  });
  router.add_unary("/etcdserverpb.Cluster/MemberRemove", [this](net::CallRef call, Bytes in) {
    MemberRemoveRequest request;
    if (Status s = parse(in, request); !s.is_ok()) return call->finish(s);
    MemberChange change;
    change.kind = MemberChange::Kind::kRemove;
    change.id = MemberId(request.id());
    change_members<MemberRemoveResponse>(call, std::move(change), [](auto&, const MemberChange&) {});
  });
  router.add_unary("/etcdserverpb.Cluster/MemberUpdate", [this](net::CallRef call, Bytes in) {
    MemberUpdateRequest request;
    if (Status s = parse(in, request); !s.is_ok()) return call->finish(s);
    MemberChange change;
    change.kind = MemberChange::Kind::kUpdate;
    change.id = MemberId(request.id());
    change.peer_urls.assign(request.peerurls().begin(), request.peerurls().end());
    change_members<MemberUpdateResponse>(call, std::move(change), [](auto&, const MemberChange&) {});
  });
  router.add_unary("/etcdserverpb.Cluster/MemberPromote", [this](net::CallRef call, Bytes in) {
    MemberPromoteRequest request;
    if (Status s = parse(in, request); !s.is_ok()) return call->finish(s);
    MemberChange change;
    change.kind = MemberChange::Kind::kPromote;
    change.id = MemberId(request.id());
    change_members<MemberPromoteResponse>(call, std::move(change), [](auto&, const MemberChange&) {});
  });
  router.add_unary("/etcdserverpb.Maintenance/MoveLeader", [this](net::CallRef call, Bytes in) {
    MoveLeaderRequest request;
    if (Status s = parse(in, request); !s.is_ok()) return call->finish(s);
    MemberId to(request.targetid());
    node_.leadership().move_leader(to, [this, call, to, requester = access_.requester(call)](const Status& status) {
      if (!status.is_ok()) return call->finish(status);
      world_.log->info("transferred leadership at a client's request", {{"transferee-member-id", hex(to.value)},
                                                                        {"by-user", requester.user},
                                                                        {"remote-address", requester.address}});
      call->reply(serialize(MoveLeaderResponse()));  // without a header, as etcd
    });
  });
}

}  // namespace fairlead::api
