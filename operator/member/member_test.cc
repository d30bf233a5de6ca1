// The client against servers of its own kind: answers, silence, a refused port, a learner, changes and their guards.
#include "operator/member/member.h"

#include <grpcpp/grpcpp.h>
#include <gtest/gtest.h>

#include <chrono>
#include <condition_variable>
#include <map>

#include "operator/member/replication.h"
#include "proto/fairlead.grpc.pb.h"
#include "proto/rpc.grpc.pb.h"

namespace fairlead::member {
namespace {

class FakeMember final : public etcdserverpb::Maintenance::Service,
                         public etcdserverpb::Cluster::Service,
                         public fairleadpb::Cluster::Service,
                         public fairleadpb::Probe::Service {
 public:
  FakeMember() {
    grpc::ServerBuilder builder;
    builder.AddListeningPort("127.0.0.1:0", grpc::InsecureServerCredentials(), &port_);
    builder.RegisterService(static_cast<etcdserverpb::Maintenance::Service*>(this));
    builder.RegisterService(static_cast<etcdserverpb::Cluster::Service*>(this));
    builder.RegisterService(static_cast<fairleadpb::Probe::Service*>(this));
    builder.RegisterService(static_cast<fairleadpb::Cluster::Service*>(this));
    server_ = builder.BuildAndStart();
  }
  ~FakeMember() override {
    wake();
    server_->Shutdown(std::chrono::system_clock::now() + std::chrono::seconds(5));
  }
  std::string endpoint() const { return "127.0.0.1:" + std::to_string(port_); }
  void wake() {
    std::lock_guard lock(mutex_);
    silent = false;
    changed_.notify_all();
  }

  bool silent = false, learner = false, list_fails = false, write_fails = false;
  bool linearizable_asked = false;
  bool first_release = false;
  uint64_t fence = 0, leader = 12;

  // Of the last change: the call with what it asked for, and its guards as they came.
  std::string changed;
  std::map<std::string, std::string> guards;
  grpc::Status refusal;  // of changes

 private:
  grpc::Status Status(grpc::ServerContext*, const etcdserverpb::StatusRequest*,
                      etcdserverpb::StatusResponse* reply) override {
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [this] { return !silent; });
    reply->mutable_header()->set_cluster_id(7);
    reply->mutable_header()->set_member_id(11);
    reply->set_leader(leader);
    reply->set_raftterm(3);
    reply->set_version("3.7.1");
    reply->set_dbsize(4096);
    reply->set_islearner(learner);
    return grpc::Status::OK;
  }
  grpc::Status MemberList(grpc::ServerContext*, const etcdserverpb::MemberListRequest* request,
                          etcdserverpb::MemberListResponse* reply) override {
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [this] { return !silent; });
    linearizable_asked = request->linearizable();
    if (list_fails) return grpc::Status(grpc::StatusCode::UNAVAILABLE, "etcdserver: no leader");
    etcdserverpb::Member* m = reply->add_members();
    m->set_id(11);
    m->set_name("a");
    m->add_peerurls("http://a:2380");
    return grpc::Status::OK;
  }

  grpc::Status Write(grpc::ServerContext*, const fairleadpb::WriteProbeRequest*,
                     fairleadpb::WriteProbeResponse* reply) override {
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [this] { return !silent; });
    if (write_fails) return grpc::Status(grpc::StatusCode::UNAVAILABLE, "etcdserver: request timed out");
    reply->set_fence(fence);
    return grpc::Status::OK;
  }

  grpc::Status note_change(const grpc::ServerContext& context, std::string what) {
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [this] { return !silent; });
    changed = std::move(what);
    guards.clear();
    for (const auto& [key, value] : context.client_metadata()) {
      const std::string name(key.data(), key.size());
      if (name.starts_with("fairlead-")) guards[name] = std::string(value.data(), value.size());
    }
    return refusal;
  }
  // After every change: the voter 11 and the learner 12.
  template <typename Response>
  void list_members(Response* reply) {
    reply->add_members()->set_id(11);
    etcdserverpb::Member* learner_of_it = reply->add_members();
    learner_of_it->set_id(12);
    learner_of_it->set_islearner(true);
  }
  grpc::Status MemberAdd(grpc::ServerContext* context, const etcdserverpb::MemberAddRequest* request,
                         etcdserverpb::MemberAddResponse* reply) override {
    std::string what = request->islearner() ? "add learner" : "add voter";
    for (const std::string& url : request->peerurls()) what += " " + url;
    reply->mutable_member()->set_id(12);
    list_members(reply);
    return note_change(*context, what);
  }
  grpc::Status MemberPromote(grpc::ServerContext* context, const etcdserverpb::MemberPromoteRequest* request,
                             etcdserverpb::MemberPromoteResponse* reply) override {
    list_members(reply);
    return note_change(*context, "promote " + std::to_string(request->id()));
  }
  grpc::Status ReplaceMember(grpc::ServerContext* context, const fairleadpb::ReplaceMemberRequest* request,
                             etcdserverpb::MemberAddResponse* reply) override {
    if (first_release) return {grpc::StatusCode::UNIMPLEMENTED, "unknown service"};
    list_members(reply);
    return note_change(*context,
                       "replace " + std::to_string(request->id()) + " with " + std::to_string(request->learner_id()));
  }
  grpc::Status MemberRemove(grpc::ServerContext* context, const etcdserverpb::MemberRemoveRequest* request,
                            etcdserverpb::MemberRemoveResponse* reply) override {
    list_members(reply);
    return note_change(*context, "remove " + std::to_string(request->id()));
  }
  grpc::Status MoveLeader(grpc::ServerContext* context, const etcdserverpb::MoveLeaderRequest* request,
                          etcdserverpb::MoveLeaderResponse*) override {
    return note_change(*context, "move to " + std::to_string(request->targetid()));
  }

  int port_ = 0;
  std::unique_ptr<grpc::Server> server_;
  std::mutex mutex_;
  std::condition_variable changed_;
};

TEST(GrpcClient, AnswersAndList) {
  FakeMember a;
  const auto prober = make_grpc_client();
  const Round round = prober->ask("C", {{"a", a.endpoint(), "P1"}, {"b", "", "P2"}}, 1000);
  ASSERT_EQ(round.answers.size(), 2u);
  const Answer& first = round.answers[0];
  EXPECT_TRUE(first.asked && first.answered) << first.error;
  EXPECT_EQ(first.cluster_id, ClusterId(7));
  EXPECT_EQ(first.member_id, MemberId(11));
  EXPECT_EQ(first.leader_id, MemberId(12));
  EXPECT_EQ(first.version, "3.7.1");
  EXPECT_EQ(first.db_size_bytes, 4096);
  EXPECT_FALSE(round.answers[1].asked);
  EXPECT_EQ(round.answers[1].unknown_since_ms, 1000);
  EXPECT_TRUE(round.list.asked && round.list.answered);
  EXPECT_EQ(round.list.answered_by, "a");
  ASSERT_EQ(round.list.members.size(), 1u);
  EXPECT_EQ(round.list.members[0].id, MemberId(11));
  EXPECT_TRUE(a.linearizable_asked);
  EXPECT_TRUE(round.write.asked && round.write.answered);
  EXPECT_EQ(round.write.answered_by, "a");
}

TEST(GrpcClient, ReadsMayBeServedWhenNoWriteIs) {
  FakeMember alone;
  alone.write_fails = true;
  const Round round = make_grpc_client()->ask("C", {{"a", alone.endpoint(), "P1"}}, 1000);
  EXPECT_TRUE(round.list.answered);
  EXPECT_TRUE(round.write.asked);
  EXPECT_FALSE(round.write.answered);
  EXPECT_EQ(round.write.error, "a: etcdserver: request timed out");
}

TEST(GrpcClient, ASilentMemberCostsOneDeadlineAndHoldsNobodyUp) {
  FakeMember silent, good;
  silent.silent = true;
  const auto prober = make_grpc_client();
  const auto begin = std::chrono::steady_clock::now();
  const Round round = prober->ask("C", {{"s", silent.endpoint(), "P1"}, {"g", good.endpoint(), "P2"}}, 5000);
  const auto took = std::chrono::steady_clock::now() - begin;
  EXPECT_LT(took, std::chrono::milliseconds(2 * kCallTimeoutMs));
  EXPECT_FALSE(round.answers[0].answered);
  EXPECT_EQ(round.answers[0].error, "no response within 2000 ms");
  EXPECT_TRUE(round.answers[1].answered);
  EXPECT_TRUE(round.list.answered);
  EXPECT_EQ(round.list.answered_by, "g");
  silent.wake();
}

TEST(GrpcClient, ARefusedPortSaysSo) {
  std::string dead;
  {
    FakeMember gone;
    dead = gone.endpoint();
  }
  const auto prober = make_grpc_client();
  const Round round = prober->ask("C", {{"a", dead, "P1"}}, 1000);
  EXPECT_FALSE(round.answers[0].answered);
  EXPECT_FALSE(round.answers[0].error.empty());
  EXPECT_TRUE(round.list.asked);
  EXPECT_FALSE(round.list.answered);
}

TEST(SourceReader, AnEtcdMemberWithoutALeaderIsNoAnswer) {
  FakeMember etcd;
  Source source;
  source.endpoints = {"http://" + etcd.endpoint()};
  EXPECT_TRUE(SourceReader().read(source).is_etcd);
  etcd.leader = 0;
  EXPECT_FALSE(SourceReader().read(source).answered);
}

TEST(GrpcClient, ALearnersListIsNotTheClusters) {
  FakeMember learner;
  learner.learner = true;
  const Round round = make_grpc_client()->ask("C", {{"a", learner.endpoint(), "P1"}}, 1000);
  EXPECT_TRUE(round.answers[0].learner);
  EXPECT_FALSE(round.list.answered);
}

TEST(GrpcClient, StatusMayAnswerWhenTheListCannot) {
  FakeMember alone;
  alone.list_fails = true;
  const Round round = make_grpc_client()->ask("C", {{"a", alone.endpoint(), "P1"}}, 1000);
  EXPECT_TRUE(round.answers[0].answered);
  EXPECT_FALSE(round.list.answered);
  EXPECT_EQ(round.list.error, "a: etcdserver: no leader");
}

TEST(GrpcClient, TheWriteProbeTellsTheFence) {
  FakeMember a;
  const auto client = make_grpc_client();
  EXPECT_EQ(client->ask("C", {{"a", a.endpoint(), "P1"}}, 1000).write.fence, 0u);
  a.fence = 7;
  EXPECT_EQ(client->ask("C", {{"a", a.endpoint(), "P1"}}, 1000).write.fence, 7u);
}

TEST(GrpcClient, EachChangeIsItsCallWithItsGuards) {
  FakeMember a;
  const auto client = make_grpc_client();
  const Target target{"a", a.endpoint(), "P1"};
  const Guards guards{"r-1", "00000000000000ff", 7};
  const std::map<std::string, std::string> sent = {
      {"fairlead-request-id", "r-1"}, {"fairlead-members", "00000000000000ff"}, {"fairlead-fence", "7"}};
  struct Case {
    Change change;
    std::string call;
    MemberId id;
  };
  for (const Case& c :
       {Case{{ChangeKind::kAddLearner, {}, {"http://b:2380"}, guards}, "add learner http://b:2380", MemberId(12)},
        Case{{ChangeKind::kPromote, MemberId(12), {}, guards}, "promote 12", MemberId(12)},
        Case{{ChangeKind::kPromote, MemberId(12), {}, guards, MemberId(13)}, "replace 13 with 12", MemberId(12)},
        Case{{ChangeKind::kRemove, MemberId(13), {}, guards}, "remove 13", MemberId(13)}}) {
    const Result<Changed> changed = client->change(target, c.change);
    ASSERT_TRUE(changed.is_ok()) << changed.status().to_string();
    EXPECT_EQ(a.changed, c.call);
    EXPECT_EQ(a.guards, sent);
    EXPECT_EQ(changed->id, c.id);
    ASSERT_EQ(changed->members.size(), 2u);
    EXPECT_FALSE(changed->members[0].learner);
    EXPECT_EQ(changed->members[1].id, MemberId(12));
    EXPECT_TRUE(changed->members[1].learner);
  }
  ASSERT_TRUE(client->change(target, {ChangeKind::kRemove, MemberId(13), {}, {}}).is_ok());
  EXPECT_TRUE(a.guards.empty()) << "what is not set is not checked";
  const Result<Changed> moved = client->change(target, {ChangeKind::kMoveLeader, MemberId(14), {}, {}});
  ASSERT_TRUE(moved.is_ok()) << moved.status().to_string();
  EXPECT_EQ(a.changed, "move to 14");
  EXPECT_EQ(moved->id, MemberId(14));
  EXPECT_TRUE(moved->members.empty());
}

TEST(GrpcClient, WithoutReplaceMemberTheLearnerIsOnlyPromoted) {
  FakeMember a;
  a.first_release = true;
  const Change replace{ChangeKind::kPromote, MemberId(12), {}, {"r-1"}, MemberId(13)};
  ASSERT_TRUE(make_grpc_client()->change({"a", a.endpoint(), "P1"}, replace).is_ok());
  EXPECT_EQ(a.changed, "promote 12");
  EXPECT_EQ(a.guards["fairlead-request-id"], "r-1");
}

TEST(GrpcClient, ARefusedChangeSaysWhy) {
  FakeMember a;
  const auto client = make_grpc_client();
  const Target target{"a", a.endpoint(), "P1"};
  const Change promote{ChangeKind::kPromote, MemberId(12), {}, {}};
  a.refusal = {grpc::StatusCode::FAILED_PRECONDITION, "fairlead: fence 6 is older than the cluster's, 7"};
  EXPECT_EQ(client->change(target, promote).status(),
            Status(Code::kFailedPrecondition, "fairlead: fence 6 is older than the cluster's, 7"));
  a.refusal = {grpc::StatusCode::NOT_FOUND, "etcdserver: member not found"};
  EXPECT_EQ(client->change(target, promote).status(), Status(Code::kNotFound, "etcdserver: member not found"));
  EXPECT_EQ(client->change({"a", "", "P1"}, promote).status().code(), Code::kUnavailable);
}

TEST(GrpcClient, AChangeWithoutAnAnswerEndsAtItsDeadline) {
  FakeMember a;
  a.silent = true;
  const auto begin = std::chrono::steady_clock::now();
  const Result<Changed> changed =
      make_grpc_client()->change({"a", a.endpoint(), "P1"}, {ChangeKind::kRemove, MemberId(12), {}, {}});
  EXPECT_EQ(changed.status().code(), Code::kDeadlineExceeded);
  EXPECT_GE(std::chrono::steady_clock::now() - begin, std::chrono::milliseconds(kChangeTimeoutMs));
  a.wake();
}

// What state::members_hash() of the server gives; operator/sim compares the two on a cluster's members.
TEST(MembersHash, DependsOnIdsAndRolesAlone) {
  const ListedMember one{MemberId(0x1f), "a", {"http://a:2380"}, false}, two{MemberId(0x2), "", {}, true};
  const std::string hash = members_hash({one, two});
  EXPECT_EQ(hash, "194254baeeae028b");
  EXPECT_EQ(members_hash({two, {MemberId(0x1f), "b", {}, false}}), hash);
  EXPECT_NE(members_hash({one, {MemberId(0x2), "", {}, false}}), hash);
}

TEST(SilenceLog, RemembersTheFirstSilenceOfEachPod) {
  SilenceLog log;
  const std::vector<Target> targets = {{"a", "", "P1"}};
  std::vector<Answer> answers(1);
  log.note("C", targets, answers, 1000);
  log.note("C", targets, answers, 2000);
  EXPECT_EQ(answers[0].unknown_since_ms, 1000);
  log.note("D", targets, answers, 3000);
  EXPECT_EQ(answers[0].unknown_since_ms, 3000) << "another cluster";
  log.note("C", {{"a", "", "P2"}}, answers, 4000);
  EXPECT_EQ(answers[0].unknown_since_ms, 4000) << "a new pod starts afresh";
  answers[0].answered = true;
  log.note("C", targets, answers, 5000);
  answers[0].answered = false;
  log.note("C", targets, answers, 6000);
  EXPECT_EQ(answers[0].unknown_since_ms, 6000) << "it had answered in between";
  log.forget("C");
  log.note("C", targets, answers, 7000);
  EXPECT_EQ(answers[0].unknown_since_ms, 7000);
}

}  // namespace
}  // namespace fairlead::member
