#include "operator/sim/backup_scenarios.h"

#include <gtest/gtest.h>

namespace fairlead::apisim {
namespace {

using ops::gvr::kBackups;
using ops::gvr::kClusters;
using ops::gvr::kRestores;
using ops::gvr::kSchedules;

const std::string kBackup = R"("backup": {"store": {"s3": {"bucket": "b", "credentialsSecret": "s3"}}})";
constexpr int64_t kDayMs = 86'400'000;

void settle(TestWorld& w) { EXPECT_TRUE(w.drive()) << w.end_state(); }

// ---- backups ----

void drill(TestWorld& w) {
  configure_store(w);
  create(w, kBackups, "b", R"({"verify": "Restore"})");
}
void deny_backup(TestWorld& w) {
  w.jobs.denies_saves = true;
  drill(w);
}
void kill_backup(TestWorld& w) {
  w.jobs.kill = SnapshotJobs::Kill::kBeforeWork;
  drill(w);
}
void begin_schedule(TestWorld& w) {
  configure_store(w);
  create(w, kSchedules, "s",
         R"({"schedule": "@daily", "immediate": true, "verify": "Restore", "retention": {"last": 1}})");
}
void next_days(TestWorld& w) {
  begin_schedule(w);
  settle(w);
  w.server.advance_ms(3 * kDayMs);
}
void fail_drill(TestWorld& w) {
  next_days(w);
  w.jobs.damages_saves = true;
}
void delete_source_cluster(TestWorld& w) {
  configure_store(w);
  w.user(kube::Verb::kDelete, kClusters, {});
}
void delete_under_writes(TestWorld& w) {
  w.clients_write_during_deletion = true;
  delete_source_cluster(w);
}
void deny_last_backup(TestWorld& w) {
  w.jobs.denies_saves = true;
  delete_source_cluster(w);
}

// ---- restores ----

void restore(TestWorld& w) {
  back_up(w);
  create(w, kRestores, "r");
}
void dry_run(TestWorld& w) {
  back_up(w);
  create(w, kRestores, "r", R"({"dryRun": true})");
}
void restore_damaged(TestWorld& w) {
  w.jobs.damages_saves = true;
  restore(w);
}
void kill_restore(TestWorld& w) {
  back_up(w);
  w.jobs.kill = SnapshotJobs::Kill::kAfterWork;
  create(w, kRestores, "r", R"({"source": {"backup": "b"}, "safetyBackup": false})");
}
void deny_safety_backup(TestWorld& w) {
  restore(w);
  w.jobs.denies_saves = true;
}
void cancel_restore(TestWorld& w) {
  restore(w);
  w.jobs.hangs = true;
  settle(w);
  w.user(kube::Verb::kDelete, kRestores, {}, {"ns", "r"});
}
void delete_restore_late(TestWorld& w) {
  restore(w);
  const auto replaced = [&] { return w.server.find(kClusters, {"ns", "demo"})->at("status").contains("lastRestore"); };
  for (int round = 0; round < 200 && !replaced(); ++round) w.drive_rounds(1);
  w.user(kube::Verb::kDelete, kRestores, {}, {"ns", "r"});
}
void restore_foreign(TestWorld& w, const std::string& fields) {
  configure_store(w);
  w.jobs.stored["s3://b/etcd.db"].contents = {50, 50, "theirs", ""};
  create(w, kRestores, "r", R"({"source": {"path": "etcd.db"}, "safetyBackup": false)" + fields + "}");
}
void restore_other(TestWorld& w) { restore_foreign(w, ""); }
void restore_locked(TestWorld& w) { restore_foreign(w, R"(, "allowOtherCluster": true)"); }
void restore_unlocked(TestWorld& w) { restore_foreign(w, R"(, "allowOtherCluster": true, "users": "Reset")"); }

void begin_from_bucket(TestWorld& w) {
  delete_source_cluster(w);
  settle(w);
  w.user(kube::Verb::kDelete, kBackups, {}, kube::key_of(*w.server.all(kBackups).at(0)));
  create(w, kClusters, "demo", R"({"tls": {}, "bootstrap": {"mode": "Restore"}, )" + kBackup + "}");
}
void begin_from_volume(TestWorld& w) {
  const std::string source = R"({"source": {"dataVolume": "data-)" + w.member(0) + R"("}})";
  w.user(kube::Verb::kDelete, kClusters, {});
  settle(w);
  create(w, kClusters, "demo", R"({"replicas": 1, "bootstrap": {"mode": "Restore", "restore": )" + source + "}}");
}

// ---- total loss ----

void allow_repair(TestWorld& w) {
  back_up(w);
  change(w, kClusters, "demo", R"({"repair": {"totalLoss": "RestoreLatestVerified"}})");
}
void total_loss(TestWorld& w) {
  allow_repair(w);
  lose_all_volumes(w);
}
void total_loss_twice(TestWorld& w) {
  total_loss(w);
  settle(w);
  lose_all_volumes(w);
}
// The store's newest backup has the writes that the restore has discarded.
void total_loss_after_restore(TestWorld& w) {
  allow_repair(w);
  back_up(w, "later");
  w.jobs.denies_saves = true;
  create(w, kRestores, "r", R"({"source": {"backup": "b"}, "safetyBackup": false})");
  settle(w);
  w.jobs.denies_saves = false;
  lose_all_volumes(w);
}
void total_loss_unasked(TestWorld& w) {
  back_up(w);
  lose_all_volumes(w);
}
void wipe_disks(TestWorld& w) {
  allow_repair(w);
  for (const ObjectPtr& claim : w.server.all(kube::gvr::kPersistentVolumeClaims)) {
    w.members.empty_volume(kube::uid_of(*claim));
  }
  for (const ObjectPtr& pod : w.server.all(kube::gvr::kPods)) {
    EXPECT_TRUE(w.members.restart_container(kube::key_of(*pod)).is_ok());
  }
}
// The only member with data is not running.
void lose_all_but_one(TestWorld& w) {
  allow_repair(w);
  for (const size_t i : {0, 1, 2}) EXPECT_TRUE(w.kubelet.kill_pod({"ns", w.member(i)}).is_ok());
  for (const size_t i : {0, 1}) EXPECT_TRUE(w.kubelet.destroy_claim({"ns", "data-" + w.member(i)}).is_ok());
}

}  // namespace

void create(TestWorld& w, const kube::Gvr& kind, const std::string& name, const std::string& spec) {
  Json object = {{"apiVersion", kind.api_version()},
                 {"kind", w.server.find_resource(kind.group, kind.version, kind.resource)->kind},
                 {"metadata", {{"name", name}, {"namespace", kKey.ns}}},
                 {"spec", Json::parse(spec)}};
  if (kind != kClusters) object["spec"]["clusterRef"]["name"] = kKey.name;
  w.user(kube::Verb::kCreate, kind, object, {kKey.ns, name});
}

void change(TestWorld& w, const kube::Gvr& kind, const std::string& name, const std::string& spec) {
  w.user(kube::Verb::kMergePatch, kind, {{"spec", Json::parse(spec)}}, {kKey.ns, name});
}

void configure_store(TestWorld& w) {
  if (w.server.find(kube::gvr::kSecrets, {kKey.ns, "s3"}) == nullptr)
    w.user(kube::Verb::kCreate, kube::gvr::kSecrets,
           {{"apiVersion", "v1"}, {"kind", "Secret"}, {"metadata", {{"name", "s3"}, {"namespace", kKey.ns}}}},
           {kKey.ns, "s3"});
  change(w, kClusters, kKey.name, "{" + kBackup + "}");
}

void back_up(TestWorld& w, const std::string& name) {
  configure_store(w);
  create(w, kBackups, name);
  settle(w);
}

void lose_all_volumes(TestWorld& w) {
  const ObjectPtr cluster = w.server.find(kClusters, kKey);
  for (const Json& m : kube::at(*cluster, {"status", "intent", "members"})) {
    const std::string name = kube::string_at(m, {"name"});
    // A joining member may not have a pod or a volume yet.
    (void)w.kubelet.kill_pod({kKey.ns, name});
    (void)w.kubelet.destroy_claim({kKey.ns, "data-" + name});
  }
}

std::vector<Scenario> backup_scenarios() {
  const std::string saved = " backup=Complete/Saved", denied = " backup=Failed/AccessDenied";
  const std::string restored = " restore=Complete/Restored", one = " stored=1", two = " stored=2";
  const std::string lost = "Ready=False/VolumeLost Degraded=True/VolumeLost ";
  const std::string rest = " members=0 services=0 budgets=0";
  const Json list = {{"mode", "Static"}}, registry = {{"mode", "Discovery"}, {"discovery", {{"embedded", true}}}};
  const std::string in_place = saved + saved + saved + restored + " stored=3";
  const std::string repaired = saved + saved + restored + two;
  return {
      {"backup with a drill", 3, drill, healthy(3) + saved + one, 11, "Delete", list, "Auto"},
      {"backup denied", 1, deny_backup, healthy(1) + denied, 11},
      {"backup whose Jobs are killed", 1, kill_backup, healthy(1) + saved + one, 13},
      {"backup schedule begins", 1, begin_schedule, healthy(1) + saved + one, 11},
      {"backup schedule removes the older", 1, next_days, healthy(1) + saved + one, 11},
      {"backup schedule keeps the last good", 1, fail_drill, healthy(1) + saved + " backup=Failed/DrillFailed" + two,
       13},
      {"backup before deletion", 1, delete_source_cluster, "gone pods=0 ready=0 volumes=0" + rest + saved + one, 13},
      {"backup before deletion outdated", 1, delete_under_writes, "gone pods=0 ready=0 volumes=1" + rest + saved + one,
       13},
      {"backup before deletion denied", 1, deny_last_backup, "gone pods=0 ready=0 volumes=1" + rest + denied, 13},
      {"restore in place", 3, restore, healthy(3, 3) + in_place, 197, "Delete", list, "Auto"},
      {"restore in place of one", 1, restore, healthy(1, 1) + in_place, 31},
      {"restore in place, mode Discovery", 1, restore, healthy(1, 1) + in_place, 197, "Delete", registry},
      {"restore as a dry run", 1, dry_run,
       healthy(1) + saved + " restore=Complete/DryRunSucceeded" + one + " retained=1", 31, "Retain"},
      {"restore of a damaged backup", 1, restore_damaged, healthy(1) + saved + " restore=Failed/Damaged" + one, 31},
      {"restore whose Job is killed", 1, kill_restore, healthy(1, 1) + saved + saved + restored + " stored=3", 61},
      {"restore without its safety backup", 1, deny_safety_backup,
       healthy(1) + saved + denied + " restore=Failed/SafetyBackupFailed" + one, 61},
      {"restore cancelled", 1, cancel_restore, healthy(1) + saved + one, 23},
      {"restore deleted too late", 1, delete_restore_late, healthy(1, 1) + saved + saved + saved + " stored=3", 61},
      {"restore of another cluster", 1, restore_other, healthy(1) + " restore=Failed/OtherCluster" + one, 61},
      {"restore with passwords", 1, restore_locked, healthy(1) + " restore=Failed/AuthEnabledInSnapshot" + one, 61},
      {"restore with passwords reset", 1, restore_unlocked, healthy(1, 1) + saved + restored + two, 61},
      {"restore at bootstrap from a bucket", 1, begin_from_bucket, healthy(3) + saved + restored + two, 151},
      {"restore at bootstrap from a kept volume", 1, begin_from_volume, healthy(1, 1) + restored + " retained=1", 61,
       "Retain"},
      {"total loss", 3, total_loss, healthy(3) + repaired, 151},
      {"total loss twice", 1, total_loss_twice, healthy(1) + saved + saved + saved + restored + " stored=3", 61},
      {"total loss after a restore", 1, total_loss_after_restore,
       healthy(1, 1) + saved + saved + saved + denied + restored + " restore=Complete/RestoredWithoutBackup stored=3",
       61},
      {"total loss by wiped disks", 3, wipe_disks, healthy(3, 3) + repaired, 251},
      {"total loss left to people", 1, total_loss_unasked,
       lost + "pods=0 ready=0 volumes=0 members=1 services=2 budgets=1" + saved + one, 5},
      {"total loss but for one", 3, lose_all_but_one,
       lost + "pods=1 ready=0 volumes=1 members=3 services=2 budgets=1" + saved + one, 13},
  };
}

}  // namespace fairlead::apisim
