// Tests which backups a schedule creates and deletes.
#include "operator/plan/backups/backups.h"

#include <gtest/gtest.h>

namespace fairlead::plan {
namespace {

constexpr TimeMs kHourMs = 3'600'000;

class Schedules : public testing::Test {
 protected:
  Schedules() {
    s.name = "s";
    s.created_ms = 1000;
  }

  // Adds a scheduled backup one hour after the previous one, named after that hour.
  Backup& add(Progress progress, const std::string& folder = "a") {
    Backup& b = o.backups.emplace_back();
    b.name = std::to_string(o.backups.size());
    b.schedule = s.name;
    b.due_ms = static_cast<TimeMs>(o.backups.size()) * kHourMs;
    b.status.state = {progress, "Some", ""};
    if (!folder.empty()) b.status.snapshot = Snapshot{.location = folder + "/" + b.name, .time_ms = b.due_ms};
    return b;
  }

  // Returns the changes that are planned after the status has been written.
  std::string planned() {
    std::vector<BackupChange> changes;
    plan_schedule(o, s, &changes);
    std::string text;
    for (const BackupChange& change : changes) {
      if (const auto* write = std::get_if<WriteSchedule>(&change)) {
        s.status = write->status;
        return planned();
      }
      if (const auto* c = std::get_if<CreateScheduledBackup>(&change)) text += c->name + (c->drill ? "+drill " : " ");
      if (const auto* c = std::get_if<WriteBackup>(&change)) text += c->status.state.reason + ":" + c->name + " ";
      if (const auto* c = std::get_if<DeleteBackup>(&change)) text += "forget:" + c->name + " ";
    }
    return text + s.status.ready.reason;
  }

  BackupsObserved o{.now_ms = 10 * kHourMs, .cluster_uid = "u", .store = "x", .reachable = true, .available = true};
  Schedule s;
};

TEST_F(Schedules, BeginWhatIsDue) {
  EXPECT_EQ(planned(), "Scheduled");
  s.immediate = true;
  EXPECT_EQ(planned(), "s-1 Scheduled");
  add(Progress::kDone);
  EXPECT_EQ(planned(), "Scheduled");
  s.due_ms = 9 * kHourMs;
  EXPECT_EQ(planned(), "s-32400 Scheduled");
  s.deadline_ms = kHourMs - 1;
  EXPECT_EQ(planned(), "RunMissed");
  s.deadline_ms = 0;
  o.store.clear();
  EXPECT_EQ(planned(), "NoStore");
  o.available = false;
  EXPECT_EQ(planned(), "ClusterUnavailable");
  s.suspend = true;
  EXPECT_EQ(planned(), "Suspended");
}

TEST_F(Schedules, FollowTheirConcurrencyPolicy) {
  s.due_ms = o.now_ms;
  add(Progress::kWaiting, "");
  EXPECT_EQ(planned(), "BackupRuns");
  s.concurrency = Concurrency::kReplace;
  EXPECT_EQ(planned(), "Replaced:1 BackupRuns");
  s.concurrency = Concurrency::kAllow;
  EXPECT_EQ(planned(), "s-36000 Scheduled");
  while (o.backups.size() < kBackupsActiveMax) add(Progress::kWaiting, "");
  EXPECT_EQ(planned(), "BackupRuns");
}

TEST_F(Schedules, DrillEachNthAndAfterAFailure) {
  s.due_ms = o.now_ms;
  s.drill_every = 2;
  EXPECT_EQ(planned(), "s-36000+drill Scheduled");
  add(Progress::kDone);
  EXPECT_EQ(planned(), "s-36000 Scheduled");
  add(Progress::kDone);
  EXPECT_EQ(planned(), "s-36000+drill Scheduled");
  add(Progress::kFailed).status.drill = {Progress::kFailed, "Damaged", ""};
  EXPECT_EQ(planned(), "s-36000+drill Scheduled");
  EXPECT_EQ(s.status.verified.progress, Progress::kFailed);
  EXPECT_EQ(s.status.last_success_ms, 2 * kHourMs);
}

TEST_F(Schedules, ExpireAFewAtATimeAndNotAmidARestore) {
  for (int i = 0; i < 6; ++i) add(Progress::kDone);
  EXPECT_EQ(planned(), "Scheduled");
  s.retention = {.within_seconds = 4 * 3600};
  EXPECT_EQ(planned(), "Expired:1 Scheduled");
  s.retention = {.last = 1};
  EXPECT_EQ(planned(), "Expired:1 Expired:2 Expired:3 Scheduled");
  o.restoring = true;
  EXPECT_EQ(planned(), "Scheduled");
}

TEST_F(Schedules, KeepTheLastGoodAndThoseOfAnEarlierCluster) {
  s.retention = {.last = 1};
  add(Progress::kDone, "earlier");
  add(Progress::kDone, "earlier");
  add(Progress::kDone);
  add(Progress::kFailed, "");
  for (int i = 0; i <= kFailedBackupsKept; ++i) add(Progress::kFailed).status.drill.reason = "Damaged";
  EXPECT_EQ(planned(), "forget:4 Scheduled");
  add(Progress::kDone);
  EXPECT_EQ(planned(), "Expired:5 forget:4 Expired:3 Scheduled");
}

TEST_F(Schedules, KeepHistoryWhoseDrillsCouldNotRun) {
  s.retention = {.last = 6};
  add(Progress::kDone);
  for (int i = 0; i < 6; ++i) add(Progress::kFailed).status.drill.reason = "JobFailed";
  add(Progress::kDone);
  EXPECT_EQ(planned(), "Expired:2 Scheduled");
}

TEST_F(Schedules, LeaveAnEarlierStoreAloneAndTryNewCredentials) {
  s.retention = {.last = 1};
  add(Progress::kDone).store_address = "earlier";
  for (const char* place : {"earlier", "earlier", "earlier", ""}) {
    Backup& stuck = add(Progress::kDone);
    stuck.store_address = place;
    stuck.status.store = "revoked";
    stuck.status.expired = true;
    stuck.status.state.reason = "RemovalFailed";
  }
  add(Progress::kDone);
  add(Progress::kDone);
  EXPECT_EQ(planned(), "Expired:5 Expired:6 RemovalFailed");
}

TEST_F(Schedules, LeaveASharedSnapshotToItsLastBackup) {
  add(Progress::kDone).status.expired = true;
  Backup& twin = add(Progress::kDone);
  twin.schedule.clear();
  twin.status.snapshot = o.backups[0].status.snapshot;
  const auto first_step = [&] {
    return std::visit([](const auto& c) { return std::string(c.kName) + " " + c.name; }, plan_backups(o).at(0));
  };
  EXPECT_EQ(first_step(), "DeleteBackup 1");
  twin.store_address = "another volume";
  EXPECT_EQ(first_step(), "CreateBackupJob 1");
  twin.store_address.clear();
  twin.status.expired = true;
  EXPECT_EQ(first_step(), "CreateBackupJob 1");
}

TEST_F(Schedules, RetryAFailedBackupBeforeTheNextScheduledTime) {
  s.deadline_ms = 1000;
  add(Progress::kFailed, "");
  o.now_ms = kHourMs + 299'000;
  EXPECT_EQ(planned(), "BackupFailed");
  o.now_ms += 60'000;
  EXPECT_EQ(planned(), "s-3900 BackupFailed");
  add(Progress::kFailed, "");
  EXPECT_EQ(retry_time(o, s), 2 * kHourMs + 900'000);
  add(Progress::kDone);
  EXPECT_EQ(planned(), "Scheduled");
}

TEST_F(Schedules, ReportAStoreThatCannotBeUsed) {
  s.missing = "Secret s3";
  EXPECT_EQ(planned(), "StoreUnusable");
  s.missing.clear();
  o.store_error = "no such bucket";
  EXPECT_EQ(planned(), "StoreUnusable");
  add(Progress::kDone);
  EXPECT_EQ(planned(), "Scheduled");
}

TEST_F(Schedules, DoNotBackUpTheCopyOfADrill) {
  s.due_ms = kHourMs;
  o.in_drill = true;
  EXPECT_EQ(planned(), "Drill");
}

TEST_F(Schedules, WaitForTheFirstCopyOfAStandby) {
  s.immediate = o.awaits_data = true;
  EXPECT_EQ(planned(), "Seeding");
  o.awaits_data = false;
  EXPECT_EQ(planned(), "s-1 Scheduled");
}

TEST_F(Schedules, BackUpAtOnceAfterAReseedOrAChangeOfTheStore) {
  Backup& last = add(Progress::kDone);
  last.status.snapshot = Snapshot{.location = "a/1", .time_ms = kHourMs, .revision = 9, .timeline = 0xa};
  for (const char* line : {"a", "a:9,b"}) {
    o.seeded_line = line;
    EXPECT_EQ(planned(), "Scheduled");
  }
  for (const char* line : {"b", "a:8,b"}) {
    o.seeded_line = line;
    EXPECT_EQ(planned(), "s-3601 Scheduled");
  }
  o.seeded_line.clear();
  last.status.store = "earlier";
  EXPECT_EQ(planned(), "s-3601 Scheduled");
}

TEST_F(Schedules, BackUpAtOnceAndReportWhenAKeyIsRemoved) {
  const auto save_with = [&](const char* key) {
    Backup& backup = add(Progress::kDone);
    backup.status.store = o.store;
    backup.status.snapshot = Snapshot{.location = "a/1", .time_ms = kHourMs, .key_id = key};
  };
  save_with("old");
  s.key_ids = {"new", "old"};
  EXPECT_EQ(planned(), "Scheduled");
  s.key_ids = {"new"};
  EXPECT_EQ(planned(), "s-3601 KeyMissing");
  save_with("new");
  EXPECT_EQ(planned(), "KeyMissing");
  o.backups.erase(o.backups.begin());
  EXPECT_EQ(planned(), "Scheduled");
}

TEST_F(Schedules, ReportAStoreThatHasRejectedAManualBackup) {
  add(Progress::kDone);
  Backup& manual = add(Progress::kFailed, "");
  manual.schedule.clear();
  manual.status.store = o.store;
  manual.status.state.reason = "AccessDenied";
  EXPECT_EQ(planned(), "StoreUnusable");
}

TEST_F(Schedules, ForgetObjectsBeyondTheLimit) {
  for (int i = 0; i <= kBackupObjectsMax; ++i) add(Progress::kDone);
  EXPECT_EQ(planned(), "forget:1 Scheduled");
}

}  // namespace
}  // namespace fairlead::plan
