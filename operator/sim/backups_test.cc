// Tests backups, schedules and restores from the user's point of view, including random sequences.
#include <gtest/gtest.h>

#include <random>

#include "operator/controller/metrics.h"
#include "operator/controller/results.h"
#include "operator/pki/pki.h"
#include "operator/plan/plan.h"
#include "operator/sim/backup_scenarios.h"

namespace fairlead::apisim {
namespace {

using kube::string_at;
using ops::gvr::kBackups;
using ops::gvr::kClusters;
using ops::gvr::kRestores;
using ops::gvr::kSchedules;

class Backups : public testing::Test {
 protected:
  void SetUp() override { settle(); }
  void TearDown() override { EXPECT_EQ(safety_violations(w), ""); }

  void settle() { ASSERT_TRUE(w.drive()) << w.end_state(); }
  Json get(const kube::Gvr& kind, const std::string& name) const { return *w.server.find(kind, {"ns", name}); }
  std::string location(const std::string& backup) const {
    return string_at(get(kBackups, backup), {"status", "snapshot", "location"});
  }
  // Runs a restore and returns its final reason.
  std::string restore(const std::string& spec) {
    const std::string name = "r" + std::to_string(w.count(kRestores));
    create(w, kRestores, name, spec);
    settle();
    return ops::task_state_of(get(kRestores, name)).reason;
  }
  RaftMembers::Contents served() const {
    return *w.members.read_volume(kube::uid_of(get(kube::gvr::kPersistentVolumeClaims, "data-" + w.member(0))));
  }
  void set_password(const char* base64) {
    const bool there = w.server.find(kube::gvr::kSecrets, {"ns", "root"}) != nullptr;
    Json secret =
        Json::parse(R"({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "root", "namespace": "ns"}})");
    secret["data"]["password"] = base64;
    w.user(there ? kube::Verb::kMergePatch : kube::Verb::kCreate, kube::gvr::kSecrets, secret, {"ns", "root"});
    change(w, kClusters, "demo", R"({"tls": {}, "auth": {"rootSecretName": "root"}})");
    settle();
  }

  // Returns the location of the backup with which the last restore ended.
  std::string last_restored_backup() {
    plan::LastRestore last;
    last.uid = get(kClusters, "demo")["status"]["intent"]["lastRestore"]["uid"];
    return location(plan::restored_backup_name("demo", last));
  }

  TestWorld w{Json::object({{"replicas", 1}}), ServerOptions{.show_owners = false}};
};

TEST_F(Backups, RestoringTwiceDoesNotBringTheSafetyBackupBack) {
  back_up(w, "old");
  back_up(w, "new");
  EXPECT_EQ(restore("{}"), "Restored");
  EXPECT_EQ(served().origin, location("new"));
  const std::string after_restore = last_restored_backup();
  EXPECT_EQ(restore("{}"), "Restored");
  EXPECT_EQ(served().origin, after_restore);
  EXPECT_EQ(restore(R"({"source": {"backup": "old"}})"), "Restored");
  EXPECT_EQ(served().origin, location("old"));
  const Json last = get(kClusters, "demo")["status"]["lastRestore"];
  EXPECT_EQ(last["snapshotTime"], get(kBackups, "old")["status"]["snapshot"]["time"]);
  EXPECT_GT(last["time"], last["snapshotTime"]);
}

TEST_F(Backups, ARestoreIsUndoneByAKeptVolume) {
  back_up(w);
  const std::string undo = R"({"source": {"dataVolume": "data-)" + w.member(0) + R"("}})";
  EXPECT_EQ(restore(undo), "SourceUnusable");  // it is in use
  EXPECT_EQ(restore("{}"), "Restored");
  EXPECT_EQ(restore(undo), "Restored");
  EXPECT_EQ(served().origin, "volume");
}

TEST_F(Backups, WhatCannotWorkIsRefused) {
  const std::string member = w.member(0);
  EXPECT_EQ(restore("{}"), "SourceUnusable");
  configure_store(w);
  EXPECT_EQ(restore("{}"), "NotFound");
  EXPECT_EQ(restore(R"({"source": {"backup": "typo"}})"), "SourceUnusable");
  back_up(w);
  w.jobs.data_bytes = int64_t{1} << 30;
  EXPECT_EQ(restore("{}"), "DataTooLarge");
  w.jobs.hangs = true;
  EXPECT_EQ(restore(R"({"timeoutSeconds": 20})"), "JobFailed");
  EXPECT_EQ(w.member(0), member);
  EXPECT_EQ(w.count(kube::gvr::kPersistentVolumeClaims), 1U);
}

TEST_F(Backups, ABootstrapRestoreReportsTheVolumesThatItPassesOver) {
  change(w, kClusters, "demo", R"({"storage": {"reclaim": "Retain"}})");
  back_up(w);
  Json spec = get(kClusters, "demo")["spec"];
  const std::string claim = "data-" + w.member(0);
  w.user(kube::Verb::kDelete, kClusters, {});
  settle();
  spec["bootstrap"]["mode"] = "Restore";
  create(w, kClusters, "demo", spec.dump());
  settle();
  EXPECT_EQ(w.status_and_reason("EarlierData"), "True/UnusedData");
  EXPECT_EQ(restore(R"({"allowOtherCluster": true, "source": {"dataVolume": ")" + claim + R"("}})"), "Restored");
  EXPECT_EQ(w.status_and_reason("EarlierData"), "False/NoEarlierData");
}

TEST_F(Backups, ABootstrapRestoreReportsANewerBackupInAnotherStore) {
  back_up(w, "old");
  Json spec = get(kClusters, "demo")["spec"];
  change(w, kClusters, "demo", R"({"backup": {"store": {"s3": {"bucket": "other"}}}})");
  settle();
  w.server.advance_ms(60'000);
  create(w, kBackups, "new", "{}");
  settle();
  w.user(kube::Verb::kDelete, kClusters, {});
  settle();
  spec["bootstrap"]["restoreIfExists"] = true;
  create(w, kClusters, "demo", spec.dump());
  settle();
  EXPECT_EQ(served().origin, location("old"));
  EXPECT_EQ(w.status_and_reason("EarlierData"), "True/UnusedData");
  EXPECT_EQ(restore(R"({"allowOtherCluster": true, "source": {"backup": "new"}})"), "Restored");
  EXPECT_EQ(w.status_and_reason("EarlierData"), "False/NoEarlierData");
}

TEST_F(Backups, ARestoreThatIsLeftOverDoesNotReplaceTheDataOfARecreatedCluster) {
  back_up(w);
  w.jobs.stored["s3://b/etcd.db"].contents = {50, 50, "theirs", ""};
  Json spec = get(kClusters, "demo")["spec"];
  w.user(kube::Verb::kDelete, kClusters, {});
  settle();
  spec["bootstrap"]["restoreIfExists"] = true;
  create(w, kClusters, "demo", spec.dump());
  create(w, kRestores, "plain", R"({"source": {"path": "etcd.db"}})");
  EXPECT_EQ(restore(R"({"source": {"path": "etcd.db"}, "id": "once", "allowOtherCluster": true})"), "LeftOver");
  EXPECT_EQ(ops::task_state_of(get(kRestores, "plain")).reason, "OtherCluster");
  EXPECT_NE(served().origin, "s3://b/etcd.db");
}

TEST_F(Backups, AClusterWithoutAStoreOfItsOwnRemembersARestoreByItsBackups) {
  const std::string store = R"({"store": {"s3": {"bucket": "b"}}})";
  create(w, kBackups, "before", store);
  settle();
  const std::string once = R"({"source": {"backup": "before"}, "id": "once", "allowOtherCluster": true})";
  EXPECT_EQ(restore(once), "Restored");
  const std::string after_restore = last_restored_backup();
  Json spec = get(kClusters, "demo")["spec"];
  w.user(kube::Verb::kDelete, kClusters, {});
  settle();
  spec["bootstrap"]["restoreIfExists"] = true;
  create(w, kClusters, "demo", spec.dump());
  settle();
  EXPECT_EQ(served().origin, after_restore);
  create(w, kRestores, "again", once);
  settle();
  EXPECT_EQ(ops::task_state_of(get(kRestores, "again")).reason, "AlreadyRestored");
}

TEST_F(Backups, ACorrectedStoreIsCheckedAgain) {
  back_up(w);
  Json spec = get(kClusters, "demo")["spec"];
  const Json store = spec["backup"]["store"];
  w.user(kube::Verb::kDelete, kClusters, {});
  settle();
  spec["backup"]["store"]["s3"]["prefix"] = "typo";
  create(w, kClusters, "demo", spec.dump());
  settle();
  const auto message = [&] { return w.server.find(kClusters, {"ns", "demo"})->at("status").at("conditions").dump(); };
  EXPECT_EQ(message().find("the backup store, under the UID"), std::string::npos);
  change(w, kClusters, "demo",
         Json{{"backup", {{"store", {{"s3", {{"prefix", store["s3"].value("prefix", Json())}}}}}}}}.dump());
  settle();
  EXPECT_NE(message().find("the backup store, under the UID"), std::string::npos);
}

TEST_F(Backups, RootHasTodaysPasswordAfterARestore) {
  set_password("b2xk");
  back_up(w);
  set_password("bmV3");
  EXPECT_EQ(restore("{}"), "Restored");
  EXPECT_EQ(served().root_password, "new");
}

TEST_F(Backups, AFirstRestoreNeverStartsEmptyAndFollowsACorrection) {
  back_up(w);
  w.user(kube::Verb::kDelete, kClusters, {});
  settle();
  create(w, kClusters, "demo",
         R"({"replicas": 1, "bootstrap": {"mode": "Restore", "restore": {"source": {"backup": "x"}}}})");
  settle();
  EXPECT_EQ(w.status_and_reason("Stalled"), "True/RestoreFailed");
  EXPECT_EQ(w.count(kube::gvr::kPods), 0U);
  change(w, kClusters, "demo",
         R"({"storage": {"size": "2Gi"}, "bootstrap": {"restore": {"source": {"backup": "b"}}}})");
  settle();
  EXPECT_TRUE(w.end_state().starts_with(healthy(1) + " backup")) << w.end_state();
  EXPECT_EQ(served().origin, location("b"));
}

TEST_F(Backups, TotalLossWaitsForTheStoreAndPassesOverDamage) {
  back_up(w, "good");
  w.jobs.damages_saves = true;
  back_up(w, "bad");
  change(w, kClusters, "demo", R"({"repair": {"totalLoss": "RestoreLatestVerified"}})");
  const auto stored = std::exchange(w.jobs.stored, {});
  lose_all_volumes(w);
  settle();
  EXPECT_EQ(w.status_and_reason("Stalled"), "True/RestoreFailed");
  w.jobs.stored = stored;
  w.server.advance_ms(120'000);
  settle();
  EXPECT_EQ(served().origin, location("good"));
}

TEST_F(Backups, AuthIsEnabledBeforeScalingUp) {
  back_up(w);
  w.scale(3);
  set_password("bmV3");
  create(w, kRestores, "r");
  const auto grows = [&] {
    return string_at(get(kClusters, "demo"), {"status", "intent", "operation", "kind"}) == "AddMember";
  };
  for (int i = 0; i < 200 && !grows(); ++i) w.round();
  ASSERT_TRUE(grows());
  EXPECT_EQ(served().root_password, "new");
}

TEST_F(Backups, ASuccessorTakesNoEmptyBackupAndHealsByItsPredecessors) {
  back_up(w);
  Json spec = get(kClusters, "demo")["spec"];
  w.user(kube::Verb::kDelete, kClusters, {});
  settle();
  const std::string empty = "s3://b/ns/demo/by-mistake/1";
  w.jobs.stored[empty] = {{0, 1, "", ""}, "by-mistake", w.server.time_ms(), false};
  spec["bootstrap"]["mode"] = "Restore";
  spec["repair"]["totalLoss"] = "RestoreLatestVerified";
  create(w, kClusters, "demo", spec.dump());
  settle();
  EXPECT_EQ(ops::task_state_of(*w.server.all(kRestores).at(0)).reason, "EmptySnapshot");
  w.jobs.stored.erase(empty);
  w.server.advance_ms(120'000);
  settle();
  const std::string origin = served().origin;
  w.jobs.stored.erase(last_restored_backup());
  lose_all_volumes(w);
  settle();
  ASSERT_EQ(w.status_and_reason("Ready"), "True/AllMembersHealthy");
  EXPECT_EQ(served().origin, origin);
}

TEST_F(Backups, AnUnchangedBootstrapRestoreDoesNotDiscardLaterWrites) {
  back_up(w);
  Json spec = get(kClusters, "demo")["spec"];
  spec["bootstrap"] = {
      {"mode", "Restore"},
      {"restore", {{"source", {{"backup", string_at(*w.server.all(kBackups).at(0), {"metadata", "name"})}}}}}};
  const auto recreate = [&] {
    w.user(kube::Verb::kDelete, kClusters, {});
    settle();
    create(w, kClusters, "demo", spec.dump());
    settle();
  };
  recreate();
  ASSERT_EQ(w.status_and_reason("Ready"), "True/AllMembersHealthy");

  spec["storage"]["reclaim"] = "Retain";
  recreate();
  EXPECT_EQ(w.status_and_reason("Stalled"), "True/EarlierDataUnusable");
  change(w, kClusters, "demo", R"({"bootstrap": {"restore": null}})");
  settle();
  ASSERT_EQ(w.status_and_reason("Ready"), "True/AllMembersHealthy");

  const std::string member = w.member(0);
  spec = get(kClusters, "demo")["spec"];
  recreate();
  ASSERT_EQ(w.status_and_reason("Ready"), "True/AllMembersHealthy");
  EXPECT_EQ(w.member(0), member);
}

TEST_F(Backups, AnEmptyBackupDoesNotReplaceDataByDefault) {
  back_up(w);
  w.jobs.stored.at(location("b")).contents = {0, 1, "", ""};
  EXPECT_EQ(restore(R"({"dryRun": true})"), "EmptySnapshot");
  EXPECT_EQ(restore(R"({"dryRun": true, "source": {"backup": "b"}})"), "DryRunSucceeded");
}

TEST_F(Backups, NoneIsOverdueWhileTheClusterIsHibernated) {
  configure_store(w);
  create(w, kSchedules, "s", R"({"schedule": "@daily"})");
  settle();
  EXPECT_FALSE(w.process->reconciler.backups().schedule_metrics().at(0).suspended);
  w.scale(0);
  settle();
  EXPECT_TRUE(w.process->reconciler.backups().schedule_metrics().at(0).suspended);
}

TEST_F(Backups, AScheduleReportsADeletedSecret) {
  configure_store(w);
  create(w, kSchedules, "s", R"({"schedule": "@daily"})");
  w.user(kube::Verb::kDelete, kube::gvr::kSecrets, {}, {"ns", "s3"});
  settle();
  EXPECT_EQ(ops::read_condition(get(kSchedules, "s"), "Ready"),
            (plan::TaskState{plan::Progress::kFailed, "StoreUnusable",
                             "backups cannot be saved, because Secret s3 does not exist"}));
}

TEST_F(Backups, AStandbyNamesTheCopiedCertificateThatExpires) {
  constexpr int64_t kLifetimeMs = int64_t{90} * 86'400'000;
  const x509::KeyPair pair = pki::make_ca({"east", {}, kLifetimeMs}, w.server.time_ms()).value();
  w.user(kube::Verb::kCreate, kube::gvr::kSecrets,
         {{"apiVersion", "v1"},
          {"kind", "Secret"},
          {"metadata", {{"name", "source"}, {"namespace", "ns"}}},
          {"data", {{"tls.crt", base64(pair.certificate)}}}},
         {"ns", "source"});
  change(w, kClusters, "demo",
         R"({"replication": {"source": {"clusterRef": {"name": "east"}, "tlsSecret": "source"}}})");
  settle();
  EXPECT_EQ(w.status_and_reason("PairHealthy"), "True/SourceServes");
  w.server.advance_ms(kLifetimeMs / 5 * 4);
  settle();
  EXPECT_TRUE(kube::string_at(w.condition("PairHealthy"), {"message"})
                  .starts_with("the client certificate in Secret source expires at 2026-04-01"));
}

TEST_F(Backups, AScheduleBacksUpARecreatedClusterAtOnce) {
  configure_store(w);
  create(w, kSchedules, "s", R"({"schedule": "@yearly", "immediate": true})");
  settle();
  const Json spec = get(kClusters, "demo")["spec"];
  w.user(kube::Verb::kDelete, kClusters, {});
  settle();
  const size_t before = w.jobs.stored.size();
  create(w, kClusters, "demo", spec.dump());
  settle();
  EXPECT_EQ(w.jobs.stored.size(), before + 1);
}

TEST_F(Backups, RetentionKeepsABackupThatIsAheadOfTheVolumes) {
  change(w, kClusters, "demo", R"({"storage": {"reclaim": "Retain"}, "bootstrap": {"restoreIfExists": true}})");
  configure_store(w);
  create(w, kSchedules, "s", R"({"schedule": "@hourly", "immediate": true, "retention": {"last": 1}})");
  settle();
  const Json spec = get(kClusters, "demo")["spec"];
  w.user(kube::Verb::kDelete, kClusters, {});
  settle();
  const std::string url = w.jobs.stored.begin()->first;
  w.jobs.stored.at(url).contents.revision += 1000;
  create(w, kClusters, "demo", spec.dump());
  settle();
  w.server.advance_ms(3'600'000);
  settle();
  EXPECT_EQ(w.status_and_reason("EarlierData"), "True/VolumesOutdated");
  EXPECT_TRUE(w.jobs.stored.size() > 1 && w.jobs.stored.contains(url));
}

TEST_F(Backups, RetentionKeepsABackupWithWritesThatTheSourceLacks) {
  w.replication.own.revision = 50;
  w.replication.seed_source();
  w.replication.clients_write = true;
  configure_store(w);
  change(w, kClusters, "demo", R"({"repair": {"totalLoss": "RestoreLatestVerified"},
      "replication": {"initialRole": "Primary", "source": {"clusterRef": {"name": "east"}}}})");
  settle();
  w.replication.source.revision = 2;
  create(w, kSchedules, "s", R"({"schedule": "@hourly", "immediate": true, "retention": {"last": 1}})");
  settle();
  const std::string url = w.jobs.stored.begin()->first;
  lose_all_volumes(w);
  settle();
  w.replication.promote_source(state::RoleChange::Action::kForcePromote);
  settle();
  w.server.advance_ms(3'600'000);
  settle();
  EXPECT_EQ(w.status_and_reason("EarlierData"), "True/SourceLacksData");
  EXPECT_TRUE(w.jobs.stored.size() > 1 && w.jobs.stored.contains(url));

  for (const ObjectPtr& pod : w.server.all(kube::gvr::kPods))
    ASSERT_TRUE(w.kubelet.kill_pod(kube::key_of(*pod)).is_ok());
  settle();
  EXPECT_TRUE(w.jobs.stored.contains(url)) << "the condition cannot be evaluated while the members are down";

  w.user(kube::Verb::kMergePatch, kClusters,
         {{"metadata", {{"annotations", {{"fairlead.io/ignore-earlier-data", "true"}}}}}});
  settle();
  EXPECT_FALSE(w.jobs.stored.contains(url));
}

TEST_F(Backups, AClusterThatStartedEmptyDoesNotRepeatARestore) {
  back_up(w);
  const std::string once = Json{{"id", "once"},
                                {"allowOtherCluster", true},
                                {"source", {{"backup", kube::name_of(*w.server.all(kBackups).at(0))}}}}
                               .dump();
  ASSERT_EQ(restore(once), "Restored");
  const Json spec = get(kClusters, "demo")["spec"];
  w.user(kube::Verb::kDelete, kClusters, {});
  settle();
  create(w, kClusters, "demo", spec.dump());
  EXPECT_EQ(restore(once), "OtherCluster");
  EXPECT_EQ(w.status_and_reason("EarlierData"), "True/StartedEmpty");
}

TEST_F(Backups, ASuccessorTakesABackupWithOnlyV2Keys) {
  back_up(w);
  Json spec = get(kClusters, "demo")["spec"];
  w.user(kube::Verb::kDelete, kClusters, {});
  settle();
  const std::string url = "s3://b/ns/demo/before/1";
  w.jobs.stored[url] = {{0, 1, "", ""}, "before", w.server.time_ms(), false, /*v2_index=*/7};
  spec["bootstrap"]["mode"] = "Restore";
  create(w, kClusters, "demo", spec.dump());
  settle();
  ASSERT_EQ(w.status_and_reason("Ready"), "True/AllMembersHealthy");
  EXPECT_EQ(served().origin, url);
}

TEST_F(Backups, ALargerSizeHelpsAfterATotalLoss) {
  back_up(w);
  lose_all_volumes(w);
  w.jobs.data_bytes = int64_t{1} << 30;
  EXPECT_EQ(restore("{}"), "DataTooLarge");
  change(w, kClusters, "demo", R"({"storage": {"size": "8Gi"}})");
  EXPECT_EQ(restore("{}"), "Restored");
}

TEST_F(Backups, AJobThatCannotStartFailsWithItsDependencies) {
  create(w, kBackups, "b", R"({"store": {"volume": {"claimName": "typo"}}})");
  settle();
  EXPECT_TRUE(ops::task_state_of(get(kBackups, "b")).message.ends_with("PersistentVolumeClaim typo"));
  w.server.advance_ms(600'000);
  settle();
  EXPECT_EQ(w.end_state(), healthy(1) + " backup=Failed/JobFailed");
}

TEST_F(Backups, ASchedulesTimesAndDrillsAreMetrics) {
  configure_store(w);
  create(w, kSchedules, "s", R"({"schedule": "30 2 * * *", "timeZone": "Mars/Tharsis", "verify": "Restore"})");
  settle();
  EXPECT_EQ(ops::read_condition(get(kSchedules, "s"), "Ready").reason, "InvalidSchedule");
  change(w, kSchedules, "s", R"({"timeZone": "Europe/Berlin"})");
  settle();
  EXPECT_EQ(get(kSchedules, "s")["status"]["nextScheduleTime"], "2026-01-01T01:30:00Z");
  EXPECT_EQ(w.count(kBackups), 0U);
  w.server.advance_ms(7'200'000);
  settle();
  const auto none = [] { return size_t{0}; };
  const std::string page = ops::Metrics().scrape({[&] { return w.process->reconciler.facts(); }, none, none, none,
                                                  [&] { return w.process->reconciler.backups().schedule_metrics(); }});
  const auto value = [&](const std::string& name) {
    const size_t line = page.find("\nfairlead_operator_backup_" + name + "{");
    return line == std::string::npos ? -1 : std::stod(page.substr(page.find("} ", line) + 2));
  };
  EXPECT_EQ(value("drill_succeeded"), 1);
  EXPECT_GT(value("drill_keys"), 0);
  EXPECT_EQ(value("due_timestamp_seconds") * 1000, *kube::parse_time("2026-01-02T01:30:00Z"));
}

void do_something(TestWorld& w, std::mt19937& random, const std::string& name) {
  const auto delete_one = [&](const kube::Gvr& kind) {
    const std::vector<ObjectPtr> all = w.server.all(kind);
    if (!all.empty()) w.user(kube::Verb::kDelete, kind, {}, kube::key_of(*all[random() % all.size()]));
  };
  const std::vector<std::function<void()>> all = {[&] { create(w, kRestores, name); },
                                                  [&] { create(w, kRestores, name, R"({"safetyBackup": false})"); },
                                                  [&] { create(w, kRestores, name, R"({"dryRun": true})"); },
                                                  [&] { delete_one(kRestores); },
                                                  [&] { delete_one(kube::gvr::kPods); },
                                                  [&] { delete_one(ops::gvr::kJobs); },
                                                  [&] { lose_all_volumes(w); },
                                                  [&] { w.scale(random() % 2 == 0 ? 1 : 3); },
                                                  [&] { w.jobs.denies_saves = !w.jobs.denies_saves; },
                                                  [&] { w.restart(); }};
  all[random() % all.size()]();
}

// All seeds with FAIRLEAD_FULL_MATRIX=1.
TEST(RandomRestores, AreSafeAndEndHealthy) {
  const unsigned seeds = std::getenv("FAIRLEAD_FULL_MATRIX") != nullptr ? 200 : 8;
  for (unsigned seed = 1; seed <= seeds; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    std::mt19937 random(seed);
    TestWorld w(Json::object({{"replicas", 1}}), ServerOptions{.show_owners = false});
    back_up(w);
    change(w, kClusters, "demo", R"({"repair": {"totalLoss": "RestoreLatestVerified"}})");
    create(w, kSchedules, "s", R"({"schedule": "*/2 * * * *", "retention": {"last": 1}})");
    for (int i = 0; i < 14; ++i) {
      do_something(w, random, "r" + std::to_string(i));
      w.drive_rounds(static_cast<int>(random() % 16));
    }
    w.jobs.denies_saves = false;
    change(w, kSchedules, "s", R"({"suspend": true})");
    for (int i = 0; i < 3; ++i) {  // Failed restores are retried after a delay.
      w.server.advance_ms(700'000);
      EXPECT_TRUE(w.drive());
    }
    EXPECT_EQ(safety_violations(w), "");
    EXPECT_EQ(w.status_and_reason("Ready"), "True/AllMembersHealthy") << w.condition("Ready") << w.end_state();
    EXPECT_EQ(w.end_state().find("=none"), std::string::npos) << w.end_state();
    EXPECT_EQ(w.count(ops::gvr::kJobs), 0U);
    EXPECT_EQ(w.count(ops::gvr::kMembers), w.count(kube::gvr::kPods));
  }
}

}  // namespace
}  // namespace fairlead::apisim
