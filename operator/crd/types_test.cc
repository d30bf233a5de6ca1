#include "operator/crd/types.h"

#include <gtest/gtest.h>

namespace fairlead::crd {
namespace {

using nlohmann::json;

json minimal() { return {{"metadata", {{"name", "demo"}, {"namespace", "ns"}, {"uid", "u1"}, {"generation", 2}}}}; }

TEST(Types, DefaultsOfAnEmptySpec) {
  auto cluster = parse_cluster(minimal());
  ASSERT_TRUE(cluster.is_ok()) << cluster.status().to_string();
  EXPECT_EQ(cluster->spec.target.replicas, 3);
  EXPECT_EQ(cluster->spec.target.image, "");
  EXPECT_FALSE(cluster->spec.deletion_protection);
  EXPECT_EQ(cluster->spec.target.storage_size_bytes, 1 << 30);
  EXPECT_EQ(cluster->spec.reclaim, plan::Reclaim::kDelete);
  EXPECT_FALSE(cluster->spec.target.fix_permissions);
  EXPECT_FALSE(cluster->status.journal.recorded);
  EXPECT_EQ(cluster->meta.generation, 2);
  EXPECT_FALSE(cluster->meta.terminating);
}

TEST(Types, DurationsMayBeInDays) {
  json object = minimal();
  object["spec"] = {{"tls", {{"mode", "Auto"}, {"lifetime", "30d"}}}};
  auto cluster = parse_cluster(object);
  ASSERT_TRUE(cluster.is_ok()) << cluster.status().to_string();
  EXPECT_EQ(cluster->spec.tls.lifetime_ms, int64_t{30} * 86'400'000);
}

TEST(Types, ErrorsNameTheField) {
  const std::pair<json, std::string> cases[] = {
      {{{"replicas", "three"}}, "spec.replicas: expected integer, got string"},
      {{{"replicas", 8}}, "spec.replicas: expected 0 to 7, got 8"},
      {{{"storage", {{"size", "much"}}}}, "spec.storage.size: \"much\" is not a quantity"},
      {{{"storage", 7}}, "spec.storage: expected object, got integer"},
      {{{"storage", {{"reclaim", "Burn"}}}},
       "spec.storage.reclaim: unsupported value \"Burn\" (supported: Delete, Retain)"},
      {{{"bootstrap", {{"mode", "Magic"}}}},
       "spec.bootstrap.mode: unsupported value \"Magic\" (supported: Static, Discovery, DNSSRV, JoinExisting, "
       "Restore)"},
      {{{"bootstrap", {{"mode", "Discovery"}}}},
       "spec.bootstrap.discovery: exactly one of url, endpoints and embedded: true is required"},
      {{{"bootstrap", {{"mode", "Discovery"}, {"discovery", {{"url", "http://a/t"}, {"embedded", true}}}}}},
       "spec.bootstrap.discovery: exactly one of url, endpoints and embedded: true is required"},
      {{{"bootstrap", {{"mode", "Discovery"}, {"discovery", {{"url", "http://a/t"}, {"token", "t"}}}}}},
       "spec.bootstrap.discovery: exactly one of url, endpoints and embedded: true is required"},
      {{{"bootstrap", {{"mode", "Discovery"}, {"discovery", {{"url", "a/t"}}}}}},
       "spec.bootstrap.discovery.url: expected http://HOST/TOKEN or https://HOST/TOKEN"},
      {{{"image", json::array()}}, "spec.image: expected string, got array"},
  };
  for (const auto& [spec, message] : cases) {
    json object = minimal();
    object["spec"] = spec;
    auto cluster = parse_cluster(object);
    ASSERT_FALSE(cluster.is_ok()) << spec;
    EXPECT_EQ(cluster.status().message().substr(0, message.size()), message);
  }
  EXPECT_EQ(parse_cluster(json::array()).status().message(), ": expected object, got array");
}

// Released operators read this format, so it also matters which empty fields are written.
TEST(Types, StatusSurvivesARoundTrip) {
  json object = minimal();
  object["status"] = json::parse(R"({
    "observedGeneration": 3, "clusterID": "00000000000000ab", "replicas": 0, "readyReplicas": 2, "voters": 0,
    "leader": "a", "plan": {"next": "None", "why": ""}, "lastRestore": {"name": "q", "time": "2026-11-21T16:00:00Z"},
    "members": [{"name": "a", "id": "000000000000000b", "ready": false, "role": "Leader", "version": "3.7.1",
                 "volumeUID": "v1", "reason": "Healthy"}],
    "conditions": [{"type": "Ready", "status": "False", "reason": "R", "message": "", "observedGeneration": 0,
                    "lastTransitionTime": "2026-11-21T16:00:00Z"}],
    "intent": {
      "token": "demo-u1", "resizes": true, "operations": 4, "restoreIDs": ["once"],
      "members": [
        {"name": "a", "memberUID": "m1", "volumeUID": "v1", "memberID": "000000000000000b", "started": true,
         "placedBy": {"nodeSelector": {"zone": "a"}}, "leftBehind": true},
        {"name": "b", "started": false, "joined": true, "placedBy": {}, "updating": true,
         "served": {"image": "", "resources": {}, "autoCompaction": "", "pods": {}, "fixPermissions": false}},
        {"name": "old-0", "memberID": "000000000000000c", "started": false, "outside": true}],
      "formerMembers": [{"name": "x", "memberID": "000000000000000a"}, {"name": "y", "keepVolume": true}],
      "target": {"replicas": 0, "image": "img:1", "storageSize": "1Gi", "storageClassName": "fast", "quota": "341Mi",
                 "resources": {"limits": {"cpu": "1"}}, "fixPermissions": false,
                 "autoCompaction": {"mode": "Periodic", "retention": "1h"},
                 "protocols": {"peers": "Both", "clients": "HTTP"},
                 "bootstrap": {"mode": "DNSSRV", "dnsSRV": {}, "clusterDomain": "cluster.local"}},
      "operation": {"kind": "AddMember", "member": "b", "reason": "", "deadline": "2026-11-21T16:00:00Z"},
      "move": {"member": "", "time": "2026-11-21T16:00:00Z", "nodes": "n"},
      "restore": {"name": "r", "uid": "u", "member": "c", "snapshot": {"revision": 1, "keys": 0, "hash": 0}},
      "lastRestore": {"name": "q", "uid": "u", "time": "2026-11-21T16:00:00Z", "snapshot": {"revision": 0}}}})");
  auto cluster = parse_cluster(object);
  ASSERT_TRUE(cluster.is_ok()) << cluster.status().to_string();
  const plan::Journal& journal = cluster->status.journal;
  EXPECT_TRUE(journal.recorded);
  EXPECT_EQ(journal.cluster_id, ClusterId(0xab));
  EXPECT_EQ(journal.members[0].id, MemberId(11));
  EXPECT_EQ(journal.operation->deadline_ms, 1795276800000);
  EXPECT_EQ(journal.target.auto_compaction, "Periodic 1h");
  EXPECT_EQ(to_json(cluster->status), object["status"]);
}

TEST(Types, ModesOfBootstrapSurviveARoundTrip) {
  const json modes[] = {
      {{"mode", "Static"}, {"static", json::object()}},
      {{"mode", "Discovery"}, {"discovery", {{"endpoints", {"http://a:2379"}}, {"token", "t"}}}},
      {{"mode", "Discovery"}, {"discovery", {{"embedded", true}}}},
      {{"mode", "Discovery"}, {"discovery", {{"url", "https://a/t"}}}},
      {{"mode", "JoinExisting"}, {"joinExisting", {{"endpoints", {"http://a:2379", "http://b:2379"}}}}},
      {{"mode", "DNSSRV"}, {"dnsSRV", {{"domain", "example.com"}, {"serviceName", "blue"}}}, {"clusterDomain", "x"}}};
  for (const json& mode : modes) {
    json object = minimal();
    object["spec"] = {{"bootstrap", mode}};
    const auto cluster = parse_cluster(object);
    ASSERT_TRUE(cluster.is_ok()) << cluster.status().to_string();
    EXPECT_EQ(to_json(cluster->spec)["bootstrap"], mode);
  }
}

// What the first release wrote: an ID stood for a member that had been heard.
TEST(Types, AJournalOfTheFirstReleaseIsUnderstood) {
  json object = minimal();
  object["status"] = {
      {"clusterID", "00000000000000ab"},
      {"intent",
       {{"token", "demo-u1"},
        {"members",
         {{{"name", "demo-a"}, {"memberUID", "m1"}, {"volumeUID", "v1"}, {"memberID", "000000000000000b"}},
          {{"name", "demo-b"}, {"memberUID", "m2"}, {"volumeUID", "v2"}}}},
        {"target", {{"replicas", 3}, {"image", "img:1"}, {"storageSize", "1Gi"}, {"fixPermissions", true}}}}}};
  const auto cluster = parse_cluster(object);
  ASSERT_TRUE(cluster.is_ok()) << cluster.status().to_string();
  const plan::Journal& journal = cluster->status.journal;
  EXPECT_TRUE(journal.members[0].started);
  EXPECT_FALSE(journal.members[1].started);
  EXPECT_FALSE(journal.members[0].joined);
  EXPECT_EQ(journal.operations, 0u);
  EXPECT_FALSE(journal.operation);
  EXPECT_EQ(journal.target.quota_bytes, 0) << "the server's default, as before";
}

TEST(Types, ABrokenIntentIsRefusedNotGuessed) {
  json object = minimal();
  object["status"] = {{"intent", {{"token", "t"}, {"members", {{{"name", "a"}, {"memberID", "zz"}}}}}}};
  EXPECT_EQ(parse_cluster(object).status().message(), "status.intent.members[0].memberID: \"zz\" is not a hex ID");
  object["status"] = {{"intent", {{"token", "t"}, {"members", {{{"volumeUID", "v"}}}}}}};
  EXPECT_EQ(parse_cluster(object).status().message(), "status.intent.members[0].name: required");
  object["status"] = {{"intent", {{"token", "t"}, {"operation", {{"kind", "Upgrade"}}}}}};
  EXPECT_EQ(parse_cluster(object).status().message(),
            "status.intent.operation.kind: unsupported value \"Upgrade\" (supported: AddMember, RemoveMember, "
            "RecoverQuorum, Restore, Reseed); it may need a newer operator");
}

TEST(Types, OnlyTheControllerOwnerCounts) {
  json object = minimal();
  object["metadata"]["ownerReferences"] = {{{"uid", "other"}}, {{"uid", "boss"}, {"controller", true}}};
  object["metadata"]["finalizers"] = {"a/b", kMemberFinalizer};
  object["metadata"]["deletionTimestamp"] = "2026-11-21T16:00:00Z";
  auto meta = parse_meta(object);
  ASSERT_TRUE(meta.is_ok());
  EXPECT_EQ(meta->owner_uid, "boss");
  EXPECT_TRUE(meta->has_finalizer(kMemberFinalizer));
  EXPECT_FALSE(meta->has_finalizer(kClusterFinalizer));
  EXPECT_TRUE(meta->terminating);
}

TEST(Quantity, ParsesAndFormats) {
  EXPECT_EQ(*parse_quantity("1Gi"), 1 << 30);
  EXPECT_EQ(*parse_quantity("1.5Ki"), 1536);
  EXPECT_EQ(*parse_quantity("2M"), 2000000);
  EXPECT_EQ(*parse_quantity("17"), 17);
  EXPECT_EQ(*parse_quantity("500m"), 1);
  for (const char* bad : {"", "Gi", "1Xi", "-1", "1..2", "99Ei"}) EXPECT_FALSE(parse_quantity(bad).is_ok()) << bad;
  EXPECT_FALSE(parse_quantity("1." + std::string(400, '1')).is_ok());
  EXPECT_EQ(format_quantity(1 << 30), "1Gi");
  EXPECT_EQ(format_quantity(1536), "1536");
  EXPECT_EQ(format_quantity(0), "0");
}

TEST(Hex, RoundTrip) {
  EXPECT_EQ(to_hex(0xab), "00000000000000ab");
  EXPECT_EQ(*parse_hex("cdf818194e3a8c32"), 0xcdf818194e3a8c32u);
  for (const char* bad : {"", "0x1", "AB", "00000000000000000"}) EXPECT_FALSE(parse_hex(bad).is_ok()) << bad;
}

TEST(Conditions, TransitionTimeMovesOnlyWithTheStatus) {
  const std::vector<Condition> old = {{"Ready", "True", "A", "", 1, "t0"}, {"Degraded", "False", "B", "", 1, "t0"}};
  auto merged = merge_conditions(old, {{"Ready", "True", "C", "", 2, ""}, {"Degraded", "True", "D", "", 2, ""}}, "t1");
  EXPECT_EQ(merged[0].last_transition_time, "t0");
  EXPECT_EQ(merged[0].reason, "C");
  EXPECT_EQ(merged[1].last_transition_time, "t1");
}

}  // namespace
}  // namespace fairlead::crd
