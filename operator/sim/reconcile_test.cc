// The reconciler and the running operator on the simulated API server: what a user is told, two
// operators at once, threads.
#include <gtest/gtest.h>

#include <chrono>
#include <thread>

#include "operator/controller/log.h"
#include "operator/controller/metrics.h"
#include "operator/controller/objects.h"
#include "operator/controller/operator.h"
#include "operator/controller/reconciler.h"
#include "operator/sim/api_judge.h"
#include "operator/sim/world_for_test.h"

namespace fairlead::apisim {
namespace {

namespace gvr = ops::gvr;
using kube::at;
using kube::string_at;
using ops::LogLevel;
using ops::Metrics;
using ops::Outcome;
using ops::Reconciler;
using ops::set_log_level;

// Runs something just before the n-th call.
class Meddler : public kube::Api {
 public:
  Meddler(kube::Api& inner, uint64_t index, std::function<void()> meddle)
      : inner_(inner), at_(index), meddle_(std::move(meddle)) {}
  Result<Json> call(const kube::Request& request) override {
    if (++calls == at_) meddle_();
    if (request.verb == kube::Verb::kGet && request.gvr == kube::gvr::kPersistentVolumeClaims) {
      last_claim_read = calls;
    }
    if (refuse && request.verb == kube::Verb::kCreate && request.gvr == kube::gvr::kPods) {
      return Status(Code::kPermissionDenied, "exceeded quota");
    }
    return inner_.call(request);
  }
  Status watch(const kube::Gvr& g, const kube::WatchOptions& options, const kube::WatchHandler& handler,
               std::stop_token stop) override {
    return inner_.watch(g, options, handler, stop);
  }
  uint64_t calls = 0;
  uint64_t last_claim_read = 0;  // number of the last call that read a single claim
  bool refuse = false;

 private:
  kube::Api& inner_;
  const uint64_t at_;
  std::function<void()> meddle_;
};

struct World : TestWorld {
  explicit World(int replicas) : TestWorld(Json::object({{"replicas", replicas}})) {}
  ops::Reconciler::Options options(const std::string& prefix) {
    return {[this] { return server.time_ms(); },
            [prefix, n = 0]() mutable { return prefix + std::to_string(n++ % 90); }};
  }
  void step() {
    kubelet.step();
    server.advance_ms(2000);
    members.tick();
  }
  void run(Reconciler& reconciler, int rounds) {
    for (int i = 0; i < rounds; ++i) {
      reconciler.touch(kKey);
      reconciler.reconcile(kKey);
      step();
    }
  }
};

struct Operation {
  Operation(World& world, kube::Api& api, const std::string& prefix)
      : events(api, "fairlead-operator", prefix), reconciler(api, world.members, events, world.options(prefix)) {}
  kube::EventRecorder events;
  Reconciler reconciler;
};

TEST(Reconciler, ARefusedActionIsSaidAndRetried) {
  World world(1);
  Client client(world.server, "operator");
  Meddler api(client, 0, [] {});
  Operation op(world, api, "x");
  api.refuse = true;
  world.run(op.reconciler, 15);
  EXPECT_EQ(world.status_and_reason("Stalled"), "True/ActionRefused");
  EXPECT_NE(string_at(world.condition("Stalled"), {"message"}).find("exceeded quota"), std::string::npos);
  EXPECT_TRUE(world.has_event("ActionRefused"));
  api.refuse = false;
  world.server.advance_ms(ops::kRefusalMaxMs);
  world.run(op.reconciler, 20);
  EXPECT_EQ(world.status_and_reason("Ready"), "True/AllMembersHealthy");
  EXPECT_EQ(world.status_and_reason("Stalled"), "False/NotStalled");
  EXPECT_EQ(op.reconciler.reconcile(kKey).requeue_after_ms, ops::kSettledPeriodMs);
}

TEST(Reconciler, ConditionsHaveTheFieldsOfKubernetes) {
  World world(1);
  Client client(world.server, "operator");
  Operation op(world, client, "x");
  world.run(op.reconciler, 30);
  ASSERT_EQ(world.status_and_reason("Ready"), "True/AllMembersHealthy");
  const Json ready = world.condition("Ready");
  EXPECT_EQ(ready["observedGeneration"], 1);
  EXPECT_TRUE(string_at(ready, {"lastTransitionTime"}).ends_with("Z"));
  world.server.advance_ms(60'000);
  world.run(op.reconciler, 5);
  EXPECT_EQ(world.condition("Ready"), ready) << "the time is that of the last change";
}

// A refusal blocks its own step alone. Somebody has given the budget the one field that excludes ours, and another
// policy refuses every write to it.
TEST(Reconciler, ABudgetThatCannotBeWrittenHoldsUpNoRepair) {
  World world(3);
  ASSERT_TRUE(world.drive());
  class NoBudgets : public kube::Api {
   public:
    explicit NoBudgets(kube::Api& inner) : inner_(inner) {}
    Result<Json> call(const kube::Request& request) override {
      if (kube::is_write(request.verb) && request.gvr == kube::gvr::kPodDisruptionBudgets) {
        return Status(Code::kInvalidArgument, "minAvailable and maxUnavailable cannot be both set");
      }
      return inner_.call(request);
    }
    Status watch(const kube::Gvr& g, const kube::WatchOptions& options, const kube::WatchHandler& handler,
                 std::stop_token stop) override {
      return inner_.watch(g, options, handler, stop);
    }

   private:
    kube::Api& inner_;
  };
  Client client(world.server, "operator");
  NoBudgets api(client);
  Operation op(world, api, "x");
  world.user(kube::Verb::kMergePatch, kube::gvr::kPodDisruptionBudgets,
             {{"spec", {{"minAvailable", nullptr}, {"maxUnavailable", 1}}}});
  world.run(op.reconciler, 3);
  EXPECT_EQ(world.status_and_reason("Stalled"), "True/ActionRefused");
  world.user(kube::Verb::kDelete, kube::gvr::kPods, {}, {"ns", world.member(0)});
  world.run(op.reconciler, 30);
  EXPECT_EQ(world.ready_pods(), 3);
}

TEST(Reconciler, ABudgetOfTheOtherFormIsSetRight) {
  World world(3);
  ASSERT_TRUE(world.drive());
  world.user(kube::Verb::kMergePatch, kube::gvr::kPodDisruptionBudgets,
             {{"spec", {{"minAvailable", nullptr}, {"maxUnavailable", 1}}}});
  ASSERT_TRUE(world.drive());
  const auto budget = world.server.find(kube::gvr::kPodDisruptionBudgets, kKey);
  EXPECT_EQ(kube::int_at(*budget, {"spec", "minAvailable"}), 2);
  EXPECT_TRUE(at(*budget, {"spec", "maxUnavailable"}).is_null());
  EXPECT_EQ(world.status_and_reason("Ready"), "True/AllMembersHealthy");
}

// One member, its volume emptied, its process killed: it must not come back as a new, empty cluster.
// By managedFields, as the API server keeps them: what others have set there stays.
TEST(Reconciler, WhatTheSpecTakesBackLeavesTheClientService) {
  TestWorld w({{"replicas", 1}, {"clientService", {{"annotations", {{"example.com/ours", "1"}}}}}});
  ASSERT_TRUE(w.drive());
  const ObjectKey key{"ns", "demo-client"};
  w.user(kube::Verb::kMergePatch, kube::gvr::kServices,
         {{"metadata", {{"annotations", {{"example.com/theirs", "1"}}}}}}, key);
  const auto annotation = [&](std::string_view name) {
    return string_at(*w.server.find(kube::gvr::kServices, key), {"metadata", "annotations", name});
  };
  ASSERT_EQ(annotation("example.com/ours"), "1");
  w.user(kube::Verb::kMergePatch, gvr::kClusters, {{"spec", {{"clientService", nullptr}}}});
  ASSERT_TRUE(w.drive());
  EXPECT_EQ(annotation("example.com/ours"), "");
  EXPECT_EQ(annotation("example.com/theirs"), "1");
}

TEST(Reconciler, AnEmptiedVolumeIsNoNewCluster) {
  World world(1);
  ASSERT_TRUE(world.drive());
  const ObjectKey pod{"ns", world.member(0)};
  const auto claim = world.server.find(kube::gvr::kPersistentVolumeClaims, {"ns", "data-" + pod.name});
  world.members.empty_volume(kube::uid_of(*claim));
  ASSERT_TRUE(world.members.restart_container(pod).is_ok());
  world.drive_rounds(30);
  EXPECT_EQ(world.members.restarts_without_data(), 0);
  EXPECT_EQ(world.status_and_reason("Ready").substr(0, 5), "False");
  EXPECT_EQ(world.status_and_reason("Available").substr(0, 4), "Fals");
  EXPECT_EQ(world.ready_pods(), 0);
}

// What release 0aa57c2 left behind: pods with the state among their arguments, and a record with fewer fields.
void make_cluster_of_the_first_release(World& world) {
  const auto create = [&](const kube::Gvr& g, Json object) {
    const ObjectKey key = kube::key_of(object);
    world.user(kube::Verb::kCreate, g, std::move(object), key);
    return *world.server.find(g, key);
  };
  world.user(kube::Verb::kMergePatch, gvr::kClusters, {{"metadata", {{"finalizers", {crd::kClusterFinalizer}}}}});
  const Json cluster = *world.server.find(gvr::kClusters, kKey);
  plan::Journal journal;
  journal.token = "demo-" + kube::uid_of(cluster);
  journal.target.image = "fairlead:first";
  journal.target.storage_size_bytes = 1 << 30;
  std::map<std::string, Json> records;
  Json members = Json::array();
  for (const char* name : {"demo-aaaaa", "demo-bbbbb", "demo-ccccc"}) {
    records[name] = create(gvr::kMembers, ops::member_object(cluster, name));
    const std::string uid = kube::uid_of(records[name]);
    const Json claim =
        create(kube::gvr::kPersistentVolumeClaims, ops::volume_object(cluster, name, uid, journal.target));
    members.push_back({{"name", name}, {"memberUID", uid}, {"volumeUID", kube::uid_of(claim)}});
    journal.members.push_back({name, uid, kube::uid_of(claim), MemberId(), false, false});
  }
  for (const auto& [name, record] : records) {
    Json pod = ops::pod_object(cluster, record, journal, {plan::StartState::kNew, true, false});
    pod["metadata"]["annotations"].erase(ops::kAnnotationState);
    Json& container = pod["spec"]["containers"][0];
    container["args"].push_back("--initial-cluster-state=new");
    container["env"].erase(container["env"].size() - 1);
    create(kube::gvr::kPods, std::move(pod));
  }
  kube::Request r;
  r.verb = kube::Verb::kMergePatch;
  r.gvr = gvr::kClusters;
  r.key = kKey;
  r.subresource = "status";
  r.body = {{"status",
             {{"intent",
               {{"token", journal.token},
                {"members", members},
                {"target", {{"replicas", 3}, {"image", "fairlead:first"}, {"storageSize", "1Gi"}}}}}}}};
  const auto written = world.server.call(r, "user");
  ASSERT_TRUE(written.is_ok()) << written.status().to_string();
}

// Its pods are left alone, it is said that they are of an older kind, and it can be scaled.
TEST(Reconciler, AClusterOfTheFirstReleaseGoesOn) {
  World world(3);
  make_cluster_of_the_first_release(world);
  std::map<std::string, std::string> uids;
  for (const auto& pod : world.server.all(kube::gvr::kPods, "ns")) uids[kube::name_of(*pod)] = kube::uid_of(*pod);
  ASSERT_EQ(uids.size(), 3u);
  ASSERT_TRUE(world.drive());
  EXPECT_EQ(world.status_and_reason("Ready"), "True/AllMembersHealthy");
  EXPECT_EQ(world.status_and_reason("PodsCurrent"), "False/StartsAsNew");
  EXPECT_EQ(world.status_and_reason("SpecAccepted"), "True/Accepted") << "a new operator has another default image";
  for (const auto& pod : world.server.all(kube::gvr::kPods, "ns")) {
    EXPECT_EQ(uids[kube::name_of(*pod)], kube::uid_of(*pod)) << "restarted";
  }
  world.scale(5);
  ASSERT_TRUE(world.drive());
  EXPECT_EQ(world.ready_pods(), 5);
  for (const auto& [name, uid] : uids) {
    EXPECT_EQ(uid, kube::uid_of(*world.server.find(kube::gvr::kPods, {"ns", name}))) << "restarted";
    world.user(kube::Verb::kDelete, kube::gvr::kPods, {}, {"ns", name});
    ASSERT_TRUE(world.drive());
  }
  EXPECT_EQ(world.status_and_reason("PodsCurrent"), "True/Current");
  EXPECT_EQ(world.members.lost_writes(), 0u);
}

// Kubernetes came back from a backup: the members have seen operations that its record does not have.
TEST(Reconciler, AnOutdatedJournalChangesNothing) {
  World world(3);
  ASSERT_TRUE(world.drive());
  const auto pod = world.server.find(kube::gvr::kPods, {"ns", world.member(0)});
  const member::Target voter{kube::name_of(*pod), "10.0.0.1:2379", kube::uid_of(*pod)};
  const auto added = world.members.change(
      voter, {member::ChangeKind::kAddLearner, MemberId(), {"http://elsewhere:2380"}, {"", "", 7}});
  ASSERT_TRUE(added.is_ok()) << added.status().to_string();
  ASSERT_TRUE(world.members.change(voter, {member::ChangeKind::kRemove, added->id, {}, {"", "", 8}}).is_ok());
  const uint64_t changes = world.members.changes();
  world.scale(5);
  world.drive_rounds(20);
  EXPECT_EQ(world.status_and_reason("Stalled"), "True/JournalOutdated");
  EXPECT_EQ(world.count(gvr::kMembers), 3u);
  EXPECT_EQ(world.members.changes(), changes);
  // What runs is kept running.
  world.user(kube::Verb::kDelete, kube::gvr::kPods, {}, {"ns", world.member(1)});
  world.drive_rounds(20);
  EXPECT_EQ(world.ready_pods(), 3);
}

// What cannot be read is not known: the status must not stay at its last good value.
TEST(Reconciler, ARefusedReadIsSaid) {
  World world(1);
  ASSERT_TRUE(world.drive());
  class NoPods : public kube::Api {
   public:
    explicit NoPods(kube::Api& inner) : inner_(inner) {}
    Result<Json> call(const kube::Request& request) override {
      if (request.verb == kube::Verb::kList && request.gvr == kube::gvr::kPods) {
        return Status(Code::kPermissionDenied, "pods is forbidden");
      }
      return inner_.call(request);
    }
    Status watch(const kube::Gvr& g, const kube::WatchOptions& options, const kube::WatchHandler& handler,
                 std::stop_token stop) override {
      return inner_.watch(g, options, handler, stop);
    }

   private:
    kube::Api& inner_;
  };
  Client client(world.server, "operator");
  NoPods api(client);
  Operation op(world, api, "x");
  EXPECT_FALSE(op.reconciler.reconcile(kKey).status.is_ok());
  EXPECT_EQ(world.status_and_reason("Ready"), "Unknown/ObservationFailed");
  EXPECT_NE(string_at(world.condition("Ready"), {"message"}).find("pods is forbidden"), std::string::npos);
  ASSERT_TRUE(world.drive());
  EXPECT_EQ(world.status_and_reason("Ready"), "True/AllMembersHealthy");
}

// A cluster at rest costs the API server nothing: only its members are asked.
TEST(Reconciler, NoRequestsAtRest) {
  World world(3);
  ASSERT_TRUE(world.drive());
  Client client(world.server, "operator");
  Operation op(world, client, "x");
  world.run(op.reconciler, 3);
  const uint64_t before = client.reads() + client.writes();
  for (int i = 0; i < 100; ++i) {
    EXPECT_EQ(op.reconciler.reconcile(kKey).requeue_after_ms, ops::kSettledPeriodMs);
    world.step();
  }
  EXPECT_EQ(client.reads() + client.writes(), before);
  // A member that falls silent is seen without an event.
  world.members.set_faults({"ns", world.member(0)}, {.unreachable = true});
  op.reconciler.reconcile(kKey);
  EXPECT_EQ(world.status_and_reason("Ready"), "False/MemberNotHealthy");
}

// Members that outlived their cluster are let go when somebody deletes them; their volumes stay.
TEST(Reconciler, OrphansCanBeDeleted) {
  World world(3);
  ASSERT_TRUE(world.drive());
  const std::string name = world.member(0);
  world.user(kube::Verb::kDelete, gvr::kClusters, {}, kKey, kube::Propagation::kOrphan);
  world.drive_rounds(5);
  ASSERT_EQ(world.server.find(gvr::kClusters, kKey), nullptr);
  EXPECT_EQ(world.ready_pods(), 3);
  world.user(kube::Verb::kDelete, gvr::kMembers, {}, {"ns", name});
  world.drive_rounds(5);
  EXPECT_EQ(world.server.find(gvr::kMembers, {"ns", name}), nullptr);
  EXPECT_EQ(world.count(kube::gvr::kPersistentVolumeClaims), 3u);
}

// At rest nothing is written: not every look may become a write.
TEST(Reconciler, NoWritesAtRest) {
  World world(3);
  Client client(world.server, "operator");
  Operation op(world, client, "x");
  world.run(op.reconciler, 40);
  ASSERT_EQ(world.status_and_reason("Ready"), "True/AllMembersHealthy");
  const uint64_t before = client.writes();
  for (int i = 0; i < 60; ++i) {
    EXPECT_FALSE(op.reconciler.reconcile(kKey).acted);
    world.step();
  }
  EXPECT_EQ(client.writes(), before);
}

// Members cannot be reached at all: Unknown at once, no pod touched.
TEST(Reconciler, SilenceIsUnknownAndTouchesNothing) {
  class Silent : public member::Client {
   public:
    member::Round ask(const std::string&, const std::vector<member::Target>& targets, int64_t now_ms) override {
      member::Round round;
      for (const member::Target& t : targets) {
        member::Answer a;
        a.name = t.name;
        a.asked = true;
        a.unknown_since_ms = now_ms;
        a.error = "timeout";
        round.answers.push_back(a);
      }
      round.list.asked = round.write.asked = !targets.empty();
      round.list.error = round.write.error = "timeout";
      return round;
    }
    void forget(const std::string&) override {}
    Result<member::Changed> change(const member::Target&, const member::Change&) override {
      return Status(Code::kDeadlineExceeded, "timeout");
    }
  };
  World world(3);
  Client client(world.server, "operator");
  Operation op(world, client, "x");
  world.run(op.reconciler, 40);
  ASSERT_EQ(world.status_and_reason("Ready"), "True/AllMembersHealthy");
  Silent silent;
  Reconciler deaf(client, silent, op.events, world.options("y"));
  EXPECT_FALSE(deaf.reconcile(kKey).acted);
  EXPECT_EQ(world.status_and_reason("Ready"), "Unknown/Unreachable");
  EXPECT_EQ(world.status_and_reason("Available"), "Unknown/Unreachable");
  EXPECT_EQ(world.status_and_reason("QuorumHealthy"), "Unknown/Unreachable");
  EXPECT_EQ(world.server.all(kube::gvr::kPods, "ns").size(), 3u);
}

// Rule 21: two operators at once are harmless. The second works whole rounds at each call of the
// first.
TEST(Reconciler, TwoAtOnceAreHarmless) {
  uint64_t calls = 1;
  int meddled = 0;
  for (uint64_t index = 1; index <= calls; index += 7) {
    SCOPED_TRACE("the second operator cuts in at call " + std::to_string(index));
    World world(3);
    Client one(world.server, "operator-1"), two(world.server, "operator-2");
    Operation second(world, two, "y");
    Meddler api(one, index, [&] {
      ++meddled;
      world.run(second.reconciler, 4);
    });
    Operation first(world, api, "x");
    world.run(first.reconciler, 60);
    if (index == 1) calls = api.calls / 2;  // the other half is at rest
    EXPECT_EQ(world.status_and_reason("Ready"), "True/AllMembersHealthy");
    EXPECT_EQ(count_writes(world.server.log(), "operator"),
              "create fairleadmembers=3; create persistentvolumeclaims=3; create "
              "poddisruptionbudgets=1; create pods=3; "
              "create services=2; ");
    for (const std::string& fault : judge_log(world.server.log(), "operator")) ADD_FAILURE() << fault;
    if (HasFailure()) return;
  }
  EXPECT_GT(meddled, 15);
}

// What a decision rests on is asked again at the moment of writing: a volume that is replaced while
// the round goes on, at whatever call, gets no pod. The undisturbed round tells how far that reaches.
TEST(Reconciler, AVolumeReplacedUnderTheDecisionGetsNoPod) {
  uint64_t last = 1;
  for (uint64_t index = 0; index <= last; ++index) {
    SCOPED_TRACE("the volume is replaced at call " + std::to_string(index));
    World world(3);
    Client client(world.server, "operator");
    Operation op(world, client, "x");
    world.run(op.reconciler, 40);
    ASSERT_EQ(world.status_and_reason("Ready"), "True/AllMembersHealthy");
    const auto cluster = world.server.find(gvr::kClusters, kKey);
    const std::string name = string_at(at(*cluster, {"status", "intent", "members"})[0], {"name"});
    const kube::ObjectKey claim{"ns", "data-" + name};
    ASSERT_TRUE(world.kubelet.kill_pod({"ns", name}).is_ok());
    Meddler api(client, index, [&] {
      Json fresh = *world.server.find(kube::gvr::kPersistentVolumeClaims, claim);
      ASSERT_TRUE(world.kubelet.destroy_claim(claim).is_ok());
      fresh["metadata"] = {{"name", claim.name}, {"namespace", "ns"}, {"labels", fresh["metadata"]["labels"]}};
      fresh.erase("status");
      fresh["spec"].erase("volumeName");
      world.user(kube::Verb::kCreate, kube::gvr::kPersistentVolumeClaims, fresh, claim);
    });
    Operation meddled(world, api, "y");
    meddled.reconciler.reconcile(kKey);
    if (index == 0) {
      EXPECT_NE(world.server.find(kube::gvr::kPods, {"ns", name}), nullptr);
      last = api.last_claim_read;
      EXPECT_GT(last, 5u);
      continue;
    }
    EXPECT_EQ(world.server.find(kube::gvr::kPods, {"ns", name}), nullptr);
    meddled.reconciler.reconcile(kKey);
    EXPECT_EQ(world.status_and_reason("Degraded"), "True/VolumeLost");
    EXPECT_EQ(world.server.find(kube::gvr::kPods, {"ns", name}), nullptr);
  }
}

// A corrected image takes over as long as nothing came up.
TEST(Reconciler, ACorrectedImageWinsBeforeTheClusterForms) {
  World world(1);
  world.user(kube::Verb::kMergePatch, gvr::kClusters, {{"spec", {{"image", "typo"}}}});
  const auto comes_up = [](const Json& pod) { return at(pod, {"spec", "containers"})[0]["image"] != "typo"; };
  world.kubelet.set_ready_policy([&](const Json& pod) { return comes_up(pod) && world.members.is_ready(pod); });
  class Picky : public member::Client {
   public:
    Picky(World& world, std::function<bool(const Json&)> answers) : world_(world), answers_(std::move(answers)) {}
    member::Round ask(const std::string& scope, const std::vector<member::Target>& targets, int64_t now_ms) override {
      std::vector<member::Target> up;
      for (const member::Target& t : targets) {
        if (answers_(*world_.server.find(kube::gvr::kPods, {"ns", t.name}))) up.push_back(t);
      }
      return world_.members.ask(scope, up, now_ms);
    }
    void forget(const std::string& scope) override { world_.members.forget(scope); }
    Result<member::Changed> change(const member::Target& voter, const member::Change& change) override {
      return world_.members.change(voter, change);
    }

   private:
    World& world_;
    std::function<bool(const Json&)> answers_;
  } members(world, comes_up);
  Client client(world.server, "operator");
  kube::EventRecorder events(client, "fairlead-operator", "x");
  Reconciler reconciler(client, members, events, world.options("x"));
  const auto rounds = [&](int n) { world.run(reconciler, n); };
  rounds(30);
  EXPECT_EQ(world.status_and_reason("Ready"), "False/Bootstrapping");
  world.user(kube::Verb::kMergePatch, gvr::kClusters, {{"spec", {{"image", "right"}}}});
  rounds(40);
  EXPECT_EQ(world.status_and_reason("Ready"), "True/AllMembersHealthy");
  EXPECT_EQ(world.status_and_reason("SpecAccepted"), "True/Accepted");
}

// ---- the running operator, with its threads ----

TEST(Operator, FormsAClusterAndStops) {
  World world(3);
  // An operator that is newer than the manifests is ready all the same.
  world.user(kube::Verb::kDelete, kube::gvr::kCustomResourceDefinitions, {}, {"", "fairleadoperations.fairlead.io"});
  Client client(world.server, "operator");
  Operation op(world, client, "x");
  Metrics metrics;
  ops::Operator running(client, op.reconciler, metrics, {"", 2});
  EXPECT_NE(running.unready(), "");
  running.start();
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(60);
  // RaftMembers belongs to the workers once they run: the world moves only through the API server
  // from here.
  while (world.server.all(kube::gvr::kPods, "ns").size() < 3 && std::chrono::steady_clock::now() < deadline) {
    world.kubelet.step();
    std::this_thread::sleep_for(std::chrono::milliseconds(5));
  }
  EXPECT_EQ(world.server.all(kube::gvr::kPods, "ns").size(), 3u);
  EXPECT_EQ(running.unready(), "");
  EXPECT_EQ(running.unhealthy(), "");
  const std::string page = metrics.scrape({[&] { return op.reconciler.facts(); }, [&] { return running.queue_depth(); },
                                           [&] { return op.events.failures(); }, [&] { return op.events.dropped(); }});
  EXPECT_NE(page.find("fairlead_operator_clusters 1"), std::string::npos) << page;
  EXPECT_NE(page.find("fairlead_operator_actions_total{action=\"CreatePod\",result=\"ok\"}"), std::string::npos)
      << page;
  EXPECT_NE(page.find("type=\"Ready\"} 1"), std::string::npos) << page;
  running.stop();
  const uint64_t writes = client.writes();
  std::this_thread::sleep_for(std::chrono::milliseconds(50));
  EXPECT_EQ(client.writes(), writes) << "nothing works after stop()";
}

}  // namespace
}  // namespace fairlead::apisim
