// Tests that simulated members behave like real servers: bootstrap, joining, guarded changes, data loss and faults.
#include "operator/sim/raft_members.h"

#include <gtest/gtest.h>

#include <ctime>

#include "operator/sim/kubelet.h"
#include "server/state/member_change.h"

namespace fairlead::apisim {
namespace {

using member::Change;
using member::Changed;
using member::ChangeKind;

constexpr int64_t kTickMs = 5000;
constexpr char kStateField[] = "metadata.annotations['fairlead.io/initial-cluster-state']";

std::string url(const std::string& name) { return "http://" + name + ".peer.ns.svc:2380"; }

// Pods as the operator makes them, without the operator.
struct World {
  explicit World(int size) {
    server.create_namespace("ns");
    kubelet.set_ready_policy([this](const Json& pod) { return members.is_ready(pod); });
    for (int i = 0; i < size; ++i) names.push_back(std::string(1, static_cast<char>('a' + i)));
    for (const std::string& name : names) add_pod(name, "new");
    settle();
  }

  void create(const kube::Gvr& gvr, const std::string& name, Json body) {
    body["metadata"]["name"] = name;
    body["metadata"]["namespace"] = "ns";
    Request r;
    r.verb = kube::Verb::kCreate;
    r.gvr = gvr;
    r.key = {"ns", name};
    r.body = std::move(body);
    const auto result = server.call(r);
    ASSERT_TRUE(result.is_ok()) << result.status().to_string();
  }

  void add_claim(const std::string& name) {
    create(kube::gvr::kPersistentVolumeClaims, "data-" + name,
           {{"apiVersion", "v1"},
            {"kind", "PersistentVolumeClaim"},
            {"spec", {{"accessModes", {"ReadWriteOnce"}}, {"resources", {{"requests", {{"storage", "1Gi"}}}}}}}});
  }

  void add_pod(const std::string& name, const std::string& state) {
    std::string cluster;
    for (const std::string& n : names) cluster += (cluster.empty() ? "" : ",") + n + "=" + url(n);
    if (server.find(kube::gvr::kPersistentVolumeClaims, {"ns", "data-" + name}) == nullptr) add_claim(name);
    create(
        kube::gvr::kPods, name,
        {{"apiVersion", "v1"},
         {"kind", "Pod"},
         {"metadata", {{"annotations", {{"fairlead.io/initial-cluster-state", state}}}}},
         {"spec",
          {{"containers",
            {{{"name", "fairlead"},
              {"image", "fairlead"},
              {"args",
               {"--name=" + name, "--initial-advertise-peer-urls=" + url(name), "--initial-cluster=" + cluster,
                "--initial-cluster-token=t"}},
              {"env",
               {{{"name", "ETCD_INITIAL_CLUSTER_STATE"}, {"valueFrom", {{"fieldRef", {{"fieldPath", kStateField}}}}}},
                {{"name", "ETCD_ADVERTISE_CLIENT_URLS"}, {"value", "http://" + name + ":2379"}}}}}}},
           {"volumes", {{{"name", "data"}, {"persistentVolumeClaim", {{"claimName", "data-" + name}}}}}}}}});
  }

  void tick(int times = 1) {
    for (int i = 0; i < times; ++i) {
      kubelet.step();
      server.advance_ms(kTickMs);
      members.tick();
    }
  }
  void settle() { tick(8); }

  Json pod(const std::string& name) { return *server.find(kube::gvr::kPods, {"ns", name}); }
  std::string claim_uid(const std::string& name) {
    return kube::uid_of(*server.find(kube::gvr::kPersistentVolumeClaims, {"ns", "data-" + name}));
  }
  std::string termination_message(const std::string& name) {
    return kube::string_at(kube::at(pod(name), {"status", "containerStatuses"})[0],
                           {"lastState", "terminated", "message"});
  }
  int64_t restarts(const std::string& name) {
    return kube::int_at(kube::at(pod(name), {"status", "containerStatuses"})[0], {"restartCount"});
  }
  void annotate(const std::string& name, const std::string& state) {
    Request r;
    r.verb = kube::Verb::kMergePatch;
    r.gvr = kube::gvr::kPods;
    r.key = {"ns", name};
    r.body = {{"metadata", {{"annotations", {{"fairlead.io/initial-cluster-state", state}}}}}};
    ASSERT_TRUE(server.call(r).is_ok());
  }
  member::Target target(const std::string& name) { return {name, "10.0.0.1:2379", kube::uid_of(pod(name))}; }
  member::Round ask() {
    std::vector<member::Target> targets;
    for (const std::string& name : names) targets.push_back(target(name));
    return members.ask("C", targets, server.time_ms());
  }
  std::string leader() {
    for (const std::string& name : names) {
      if (members.is_leader({"ns", name})) return name;
    }
    return "";
  }
  size_t index(const std::string& name) const {
    return static_cast<size_t>(std::find(names.begin(), names.end(), name) - names.begin());
  }
  std::string follower() { return names[leader() == names[0] ? 1 : 0]; }
  MemberId id(const std::string& name) {
    for (const member::ListedMember& m : ask().list.members) {
      if (m.peer_urls == std::vector{url(name)}) return m.id;
    }
    return {};
  }

  Server server;
  Kubelet kubelet{server};
  RaftMembers members{server};
  std::vector<std::string> names;
};

Change add_learner(const std::string& name, member::Guards guards = {}) {
  return {ChangeKind::kAddLearner, {}, {url(name)}, std::move(guards)};
}
Change remove(MemberId id) { return {ChangeKind::kRemove, id, {}, {}}; }
Change promote(MemberId id) { return {ChangeKind::kPromote, id, {}, {}}; }
Change move_leader(MemberId id) { return {ChangeKind::kMoveLeader, id, {}, {}}; }

TEST(RaftMembers, FormsClustersWithinAFewTicks) {
  for (const int size : {1, 3, 5}) {
    SCOPED_TRACE(size);
    World world(size);
    const member::Round round = world.ask();
    EXPECT_EQ(round.list.members.size(), static_cast<size_t>(size));
    for (const member::ListedMember& m : round.list.members) EXPECT_EQ(m.peer_urls, std::vector{url(m.name)});
    EXPECT_TRUE(round.write.answered);
    EXPECT_EQ(round.write.fence, 0u);
    for (const member::Answer& a : round.answers) {
      EXPECT_TRUE(a.answered) << a.error;
      EXPECT_EQ(a.cluster_id, round.answers[0].cluster_id);
      EXPECT_EQ(a.leader_id, round.answers[0].leader_id);
    }
    // Eight ticks: in the first ones the kubelet brings the pods up.
    EXPECT_GE(world.members.committed_writes(), 5u);
    EXPECT_EQ(world.members.lost_writes(), 0u);
    EXPECT_EQ(world.members.restarts_without_data(), 0);
  }
}

TEST(RaftMembers, EqualCallsGiveEqualResults) {
  const auto story = [] {
    World world(3);
    world.members.set_faults({"ns", world.leader()}, {.paused = true});
    world.tick(5);
    std::string out;
    for (const member::Answer& a : world.ask().answers) {
      out += a.name + " " + std::to_string(a.leader_id.value) + " " + std::to_string(a.term.value) + " " +
             std::to_string(a.applied.value) + "; ";
    }
    return out;
  };
  EXPECT_EQ(story(), story());
}

TEST(RaftMembers, ALearnerJoinsIsPromotedAndLeads) {
  World world(3);
  const Result<Changed> added = world.members.change(world.target(world.follower()), add_learner("d"));
  ASSERT_TRUE(added.is_ok()) << added.status().to_string();
  EXPECT_EQ(added->members.size(), 4u);
  world.names.push_back("d");
  world.add_pod("d", "existing");
  const auto refusal = [&] {
    return std::string(world.members.change(world.target("a"), promote(added->id)).status().message());
  };
  EXPECT_EQ(refusal(), state::err_learner_not_ready().message()) << "nothing of it runs";
  world.tick(2);  // it runs, and has asked for the members
  EXPECT_EQ(refusal(), state::err_learner_not_ready().message()) << "its snapshot is on the way";
  EXPECT_FALSE(world.members.is_ready(world.pod("d")));
  const Result<Changed> result = world.members.change(world.target("d"), remove(added->id));
  EXPECT_EQ(result.status().message(), "etcdserver: rpc not supported for learner");
  world.tick(4);
  const member::Round round = world.ask();
  EXPECT_TRUE(round.answers[3].learner);
  EXPECT_EQ(round.answers[3].member_id, added->id);
  EXPECT_EQ(refusal(), "");
  EXPECT_EQ(refusal(), state::err_not_a_learner().message());
  world.tick(2);
  EXPECT_TRUE(world.members.is_ready(world.pod("d")));

  const std::string leader = world.leader();
  EXPECT_EQ(world.members.change(world.target("d"), move_leader(added->id)).status().message(),
            "etcdserver: not leader");
  EXPECT_EQ(world.members.change(world.target(leader), move_leader(MemberId(1))).status().message(),
            "etcdserver: bad leader transferee");
  EXPECT_TRUE(world.members.change(world.target(leader), move_leader(added->id)).is_ok());
  EXPECT_EQ(world.leader(), "d");
  world.tick(2);
  EXPECT_EQ(world.members.lost_writes(), 0u);
}

TEST(RaftMembers, ARemovedMemberEndsAndRefusesToStartAgain) {
  World world(3);
  const std::string leader = world.leader(), gone = world.follower();
  const MemberId id = world.id(gone);
  const Result<Changed> removed = world.members.change(world.target(leader), remove(id));
  ASSERT_TRUE(removed.is_ok()) << removed.status().to_string();
  EXPECT_EQ(removed->members.size(), 2u);
  world.tick(2);
  EXPECT_FALSE(world.ask().answers[world.index(gone)].answered);
  EXPECT_NE(world.termination_message(gone).find("removed"), std::string::npos) << world.termination_message(gone);
  const int64_t restarts = world.restarts(gone);
  world.tick(20);
  EXPECT_GT(world.restarts(gone), restarts) << "Kubernetes tries again";
  EXPECT_FALSE(world.ask().answers[world.index(gone)].answered);
  EXPECT_EQ(world.members.change(world.target(leader), remove(id)).status().message(),
            state::err_member_not_found().message());

  // When the leader is removed, the other member takes over.
  ASSERT_TRUE(world.members.change(world.target(leader), remove(world.id(leader))).is_ok());
  world.tick(3);
  const member::Round round = world.ask();
  EXPECT_EQ(round.list.members.size(), 1u);
  EXPECT_TRUE(round.write.answered);
  EXPECT_EQ(world.members.lost_writes(), 0u);
}

TEST(RaftMembers, GuardsAreTheServers) {
  World world(3);
  const member::Target result = world.target("a");
  const std::vector<member::ListedMember> before = world.ask().list.members;
  state::MemberMap same;
  for (const member::ListedMember& m : before) same[m.id].id = m.id;
  EXPECT_EQ(member::members_hash(before), state::members_hash(same));

  const member::Guards guards{"r-1", member::members_hash(before), 7};
  const Result<Changed> added = world.members.change(result, add_learner("d", guards));
  ASSERT_TRUE(added.is_ok()) << added.status().to_string();
  same[added->id] = {.id = added->id, .is_learner = true};
  EXPECT_EQ(member::members_hash(added->members), state::members_hash(same));
  EXPECT_EQ(world.ask().write.fence, 7u);

  const Result<Changed> repeated = world.members.change(result, add_learner("d", guards));
  ASSERT_TRUE(repeated.is_ok()) << repeated.status().to_string();
  EXPECT_EQ(repeated->id, added->id);
  EXPECT_EQ(repeated->members.size(), 4u);

  const auto refusal = [&](Change change, member::Guards by) {
    change.guards = std::move(by);
    const Status status = world.members.change(result, change).status();
    EXPECT_EQ(status.code(), Code::kFailedPrecondition);
    return std::string(status.message());
  };
  EXPECT_EQ(refusal(remove(added->id), {"r-1", "", 7}), "fairlead: the request id was used for another change");
  EXPECT_EQ(refusal(remove(added->id), {"r-2", "", 6}), "fairlead: fence 6 is older than the cluster's, 7");
  EXPECT_EQ(refusal(remove(added->id), {"r-3", guards.expected_members, 7}),
            "fairlead: the members are not those that were expected; their hash is " + state::members_hash(same));
  EXPECT_EQ(refusal(add_learner("e"), {}), state::err_too_many_learners().message());
  EXPECT_EQ(world.ask().list.members.size(), 4u);
}

TEST(RaftMembers, AQuorumIsKept) {
  World world(3);
  const std::string leader = world.leader();
  const std::string away = world.follower();
  world.members.set_faults({"ns", away}, {.paused = true});
  world.tick(2);
  const std::string third = world.names[3 - world.index(leader) - world.index(away)];
  EXPECT_EQ(world.members.change(world.target(leader), remove(world.id(third))).status(), state::err_unhealthy());
  EXPECT_EQ(world.members.change(world.target(away), remove(world.id(away))).status().code(), Code::kDeadlineExceeded);
  // Without a quorum nothing is committed, and the outcome is reported as unknown.
  world.members.set_faults({"ns", third}, {.paused = true});
  const Result<Changed> lost = world.members.change(world.target(leader), add_learner("d"));
  EXPECT_EQ(lost.status().code(), Code::kDeadlineExceeded);
  EXPECT_FALSE(world.ask().write.answered);
  world.members.set_faults({"ns", third}, {});
  world.members.set_faults({"ns", away}, {});
  world.tick(5);
  EXPECT_EQ(world.ask().list.members.size(), 3u);
  EXPECT_EQ(world.members.lost_writes(), 0u);
}

// ---- lost data

TEST(RaftMembers, AnEmptiedSingleMemberBootstrapsAgainAndLosesWrites) {
  World world(1);
  const member::Answer before = world.ask().answers[0];
  const uint64_t written = world.members.committed_writes();
  world.members.empty_volume(world.claim_uid("a"));
  ASSERT_TRUE(world.members.restart_container({"ns", "a"}).is_ok());
  world.tick(2);
  const member::Answer after = world.ask().answers[0];
  EXPECT_EQ(after.cluster_id, before.cluster_id);
  EXPECT_EQ(after.member_id, before.member_id);
  EXPECT_EQ(world.members.restarts_without_data(), 1);
  EXPECT_GE(world.members.lost_writes(), written);
}

// The same with the variable that the operator has set to "existing" once the cluster had formed.
TEST(RaftMembers, TheStateIsReadAtEachStartOfAContainer) {
  World world(1);
  world.annotate("a", "existing");
  ASSERT_TRUE(world.members.restart_container({"ns", "a"}).is_ok());
  world.tick(2);
  EXPECT_TRUE(world.ask().answers[0].answered) << "it has its data";
  world.members.empty_volume(world.claim_uid("a"));
  ASSERT_TRUE(world.members.restart_container({"ns", "a"}).is_ok());
  world.tick(2);
  EXPECT_FALSE(world.ask().answers[0].answered);
  EXPECT_NE(world.termination_message("a").find("cannot fetch cluster info"), std::string::npos)
      << world.termination_message("a");
  EXPECT_EQ(world.members.restarts_without_data(), 0);
}

TEST(RaftMembers, PeersRejectAMemberThatLostItsData) {
  for (const std::string state : {"new", "existing"}) {
    SCOPED_TRACE(state);
    World world(3);
    const std::string name = world.follower();
    world.annotate(name, state);
    world.members.empty_volume(world.claim_uid(name));
    ASSERT_TRUE(world.kubelet.crash_container({"ns", name}).is_ok());
    world.tick(10);
    EXPECT_FALSE(world.ask().answers[world.index(name)].answered);
    const std::string message = state == "new" ? "has already been bootstrapped" : "must not come back";
    EXPECT_NE(world.termination_message(name).find(message), std::string::npos) << world.termination_message(name);
    EXPECT_GT(world.restarts(name), 1);
    EXPECT_EQ(world.members.restarts_without_data(), state == "new" ? 1 : 0);
    EXPECT_EQ(world.members.lost_writes(), 0u);
    EXPECT_TRUE(world.ask().write.answered);
  }
}

// ---- faults

TEST(RaftMembers, ALaggingMemberCatchesUp) {
  World world(3);
  for (const RaftMembers::MemberFaults faults : {RaftMembers::MemberFaults{.isolated = true}, {.paused = true}}) {
    const std::string old_leader = world.leader();
    const size_t at = world.index(old_leader);
    world.members.set_faults({"ns", old_leader}, faults);
    const uint64_t written = world.members.committed_writes();
    world.tick(300);  // long enough for the other members to compact their logs
    EXPECT_GT(world.members.committed_writes(), written + 290);
    EXPECT_FALSE(world.members.is_ready(world.pod(old_leader)));
    const member::Round apart = world.ask();
    EXPECT_EQ(apart.answers[at].answered, faults.isolated);
    EXPECT_FALSE(apart.answers[at].leader_id) << "it noticed, or says nothing";
    EXPECT_TRUE(apart.list.answered && apart.write.answered);
    world.members.set_faults({"ns", old_leader}, {});
    world.tick(5);
    const std::vector<member::Answer> answers = world.ask().answers;
    EXPECT_GT(answers[at].applied.value + 10, answers[(at + 1) % 3].applied.value);
    EXPECT_EQ(world.members.lost_writes(), 0u);
  }
}

TEST(RaftMembers, UnreachableForTheOperatorAlone) {
  World world(1);
  world.members.set_faults({"ns", "a"}, {.unreachable = true});
  const uint64_t written = world.members.committed_writes();
  world.tick(3);
  EXPECT_EQ(world.members.committed_writes(), written + 3);
  EXPECT_TRUE(world.members.is_ready(world.pod("a")));
  const member::Round round = world.ask();
  EXPECT_FALSE(round.answers[0].answered);
  EXPECT_EQ(round.answers[0].unknown_since_ms, world.server.time_ms());
  EXPECT_TRUE(round.list.asked && !round.list.answered && !round.write.answered);
  EXPECT_EQ(world.members.change(world.target("a"), add_learner("b")).status().code(), Code::kDeadlineExceeded);
}

TEST(RaftMembers, ChangesAreDisturbedByAScript) {
  struct Case {
    FaultKind kind;
    Code code;
    bool executed;
  };
  for (const Case& c : {Case{FaultKind::kUnavailable, Code::kUnavailable, false},
                        {FaultKind::kConflict, Code::kFailedPrecondition, false},
                        {FaultKind::kTimeoutLost, Code::kDeadlineExceeded, false},
                        {FaultKind::kTimeoutApplied, Code::kDeadlineExceeded, true},
                        {FaultKind::kCrashBefore, Code::kCancelled, false},
                        {FaultKind::kCrashAfter, Code::kCancelled, true}}) {
    SCOPED_TRACE(fault_name(c.kind));
    World world(3);
    int crashes = 0;
    world.members.set_change_faults({{c.kind, 1}}, [&crashes] { ++crashes; });
    const Change add = add_learner("d", {"r-1", "", 1});
    EXPECT_EQ(world.members.change(world.target("a"), add).status().code(), c.code);
    const std::vector<member::ListedMember> members = world.ask().list.members;
    EXPECT_EQ(members.size(), c.executed ? 4u : 3u);
    EXPECT_EQ(crashes, c.code == Code::kCancelled ? 1 : 0);
    // Repeated under its request id it is done once.
    const Result<Changed> again = world.members.change(world.target("a"), add);
    ASSERT_TRUE(again.is_ok()) << again.status().to_string();
    EXPECT_EQ(again->id, world.id("d"));
    EXPECT_EQ(again->members.size(), 4u);
    EXPECT_EQ(world.members.changes(), 2u);
    EXPECT_EQ(world.members.faults_hit(), 1u);
  }
}

// The crash matrix runs thousands of scenarios.
TEST(RaftMembers, ARestingClusterCostsLittle) {
  for (const int size : {3, 7}) {
    World world(size);
    constexpr int kTicks = 1000;
    const std::clock_t begin = std::clock();  // CPU time, which is independent of machine load
    for (int i = 0; i < kTicks; ++i) world.members.tick();
    const double us = 1e6 * static_cast<double>(std::clock() - begin) / CLOCKS_PER_SEC / kTicks;
    std::printf("a tick of %d members: %.0f us of CPU\n", size, us);
    EXPECT_LT(us, 2000) << "ten times what it should be at most, for sanitizers";
  }
}

}  // namespace
}  // namespace fairlead::apisim
