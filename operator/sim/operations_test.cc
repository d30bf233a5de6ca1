// Tests the lifecycle of FairleadOperations from the user's point of view.
#include <gtest/gtest.h>

#include "operator/sim/api_judge.h"
#include "operator/sim/world_for_test.h"

namespace fairlead::apisim {
namespace {

void ask(TestWorld& world, const std::string& name, const std::string& cluster, Json task) {
  task["clusterRef"] = {{"name", cluster}};
  world.user(kube::Verb::kCreate, ops::gvr::kOperations,
             {{"apiVersion", "fairlead.io/v1alpha1"},
              {"kind", "FairleadOperation"},
              {"metadata", {{"name", name}, {"namespace", "ns"}}},
              {"spec", std::move(task)}},
             {"ns", name});
}

// "Complete=False/NoSuchMember Failed=True/NoSuchMember Stalled=True/NoSuchMember"; "gone".
std::string status_and_reason(const TestWorld& world, const std::string& name) {
  const auto operation = world.server.find(ops::gvr::kOperations, {"ns", name});
  if (operation == nullptr) return "gone";
  std::string text;
  for (const Json& c : kube::at(*operation, {"status", "conditions"})) {
    text += (text.empty() ? "" : " ") + kube::string_at(c, {"type"}) + "=" + kube::string_at(c, {"status"}) + "/" +
            kube::string_at(c, {"reason"});
  }
  return text;
}

TEST(Limits, OnlyAddingThemReplacesThePods) {
  TestWorld world(Json::object({{"replicas", 3}}));
  const auto pod_after = [&](const Json& limits) {
    world.user(kube::Verb::kMergePatch, ops::gvr::kClusters, {{"spec", {{"limits", limits}}}});
    EXPECT_TRUE(world.drive()) << world.end_state();
    return *world.server.find(kube::gvr::kPods, {"ns", world.member(0)});
  };
  const Json without = pod_after(nullptr);
  const Json added = pod_after(Json::parse(R"({"quotas": [{"prefix": "/a/*/", "keys": 1}]})"));
  const Json changed = pod_after({{"mode", "Report"}});
  EXPECT_NE(kube::uid_of(without), kube::uid_of(added));
  EXPECT_EQ(kube::uid_of(added), kube::uid_of(changed));
  EXPECT_EQ(kube::string_at(changed, {"metadata", "annotations", "fairlead.io/limits"}),
            R"({"mode":"Report","quotas":[{"keys":1,"prefix":"/a/*/"}]})");
  EXPECT_EQ(pod_after(nullptr)["spec"]["volumes"], without["spec"]["volumes"]);
}

TEST(Operations, EndWithAResultAndGoAfterAWhile) {
  TestWorld world(Json::object({{"replicas", 3}}));
  ASSERT_TRUE(world.drive());
  const std::string next = world.member(world.members.is_leader({"ns", world.member(0)}) ? 1 : 0);
  ask(world, "good", "demo", {{"moveLeader", {{"to", next}}}});
  ask(world, "bad", "demo", {{"moveLeader", {{"to", "nobody"}}}, {"ttlSecondsAfterFinished", 300}});
  ask(world, "short", "demo", {{"replaceMember", {{"name", "nobody"}}}, {"ttlSecondsAfterFinished", 0}});
  ASSERT_TRUE(world.drive());
  EXPECT_TRUE(world.members.is_leader({"ns", next}));
  EXPECT_EQ(status_and_reason(world, "good"), "Complete=True/LeaderMoved Failed=False/LeaderMoved");
  EXPECT_EQ(status_and_reason(world, "bad"),
            "Complete=False/NoSuchMember Failed=True/NoSuchMember Stalled=True/NoSuchMember");
  EXPECT_EQ(status_and_reason(world, "short"), "gone");
  EXPECT_TRUE(world.has_event("NoSuchMember"));
  world.drive_rounds(65);  // of 5 s
  EXPECT_EQ(status_and_reason(world, "bad"), "gone");
  for (const std::string& fault : judge_log(world.server.log(), "operator")) ADD_FAILURE() << fault;
}

TEST(Operations, WaitForTheirClusterAndGoWithIt) {
  TestWorld world(Json::object({{"replicas", 1}}));
  world.user(kube::Verb::kDelete, ops::gvr::kClusters, {});
  ask(world, "early", "demo", {{"replaceMember", {{"name", "nobody"}}}});
  world.drive_rounds(3);
  EXPECT_EQ(status_and_reason(world, "early"),
            "Complete=False/ClusterNotFound Failed=False/ClusterNotFound Reconciling=True/ClusterNotFound");
  world.drive_rounds(125);  // of 5 s
  EXPECT_EQ(status_and_reason(world, "early"),
            "Complete=False/ClusterNotFound Failed=True/ClusterNotFound Stalled=True/ClusterNotFound");
}

// The operator keeps working if its RBAC role or CRDs predate FairleadOperations.
TEST(Operations, AreOptional) {
  TestWorld world(Json::object({{"replicas", 1}}));
  world.user(kube::Verb::kDelete, kube::gvr::kCustomResourceDefinitions, {}, {"", "fairleadoperations.fairlead.io"});
  ASSERT_TRUE(world.drive());
  EXPECT_EQ(world.status_and_reason("Ready"), "True/AllMembersHealthy");
}

}  // namespace
}  // namespace fairlead::apisim
