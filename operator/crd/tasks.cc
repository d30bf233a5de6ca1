#include "operator/crd/tasks.h"

#include <array>
#include <utility>

namespace fairlead::crd {

constexpr std::array kVerifyModes = {"Checksum", "Restore"};

void map_fields(Fields& f, plan::Request& q) {
  using enum plan::RequestKind;
  for (const auto& [kind, key] : {std::pair{kMoveLeader, "spec.moveLeader.to"},
                                  {kReplaceMember, "spec.replaceMember.name"},
                                  {kRecoverQuorum, "spec.recoverQuorum.from"}}) {
    f.field(key, q.member);
    if (!f.input(key).is_null()) q.kind = kind;
  }
  if (!f.input("spec.rotateCertificates").is_null()) q.kind = kRotateCertificates;
  for (const auto& [kind, key] : {std::pair{kSwitchover, "spec.switchover.timeline"},
                                  {kAbortSwitchover, "spec.abortSwitchover.timeline"},
                                  {kPromote, "spec.promote.timeline"},
                                  {kDrill, "spec.drill.timeline"}}) {
    f.hex_id(key, q.timeline);
    if (!f.input(key).is_null()) q.kind = kind;
  }
  f.seconds("spec.switchover.timeoutSeconds", q.timeout_ms);
  f.field("spec.switchover.sourceIsolated", q.source_isolated);
  f.field("spec.promote.sourceIsolated", q.source_isolated);
  f.hex_id("spec.reseed.clusterID", q.cluster_id);
  if (!f.input("spec.listBackups").is_null()) q.kind = kListBackups;
  if (!f.input("spec.reseed").is_null()) q.kind = kReseed;
  f.time("metadata.creationTimestamp", q.created_ms);
  f.seconds("spec.ttlSecondsAfterFinished", q.kept_ms);
}

void map_fields(Fields& f, plan::Snapshot& s) {
  f.field("location", s.location);
  f.time("time", s.time_ms);
  f.field("clusterUID", s.cluster_uid);
  f.field("revision", s.revision, Emit::kAlways);
  f.field("size", s.size_bytes);
  f.field("storedSize", s.stored_bytes);
  f.field("sha256", s.sha256);
  f.field("skipped", s.skipped);
  f.hex_id("timeline", s.timeline);
  f.field("keyID", s.key_id);
  s.restored |= !f.input("keys").is_null();
  if (!s.restored) return;
  f.field("keys", s.keys, Emit::kAlways);
  f.field("hash", s.hash, Emit::kAlways);
}

void map_fields(Fields& f, plan::BackupStatus& s) {
  f.field("clusterUID", s.cluster_uid);
  f.opaque("store", s.store);
  f.field("snapshot", s.snapshot);
  f.field("expired", s.expired);
}

void map_fields(Fields& f, plan::Backup& b) {
  f.time("metadata.creationTimestamp", b.created_ms);
  f.opaque("spec.store", b.store);
  f.choice("spec.verify", b.drill, kVerifyModes);
  f.field("status", b.status);
}

static void map_fields(Fields& f, plan::DrillResult& d) {
  f.field("backup", d.backup, Emit::kAlways);
  f.time("time", d.time_ms);
  f.field("succeeded", d.succeeded, Emit::kAlways);
  f.field("keys", d.keys, Emit::kAlways);
  f.field("hash", d.hash, Emit::kAlways);
}

void map_fields(Fields& f, plan::ScheduleStatus& s) {
  f.time("lastScheduleTime", s.last_due_ms);
  f.time("nextScheduleTime", s.next_ms);
  f.time("lastSuccessfulTime", s.last_success_ms);
  f.field("runs", s.runs, Emit::kAlways);
  f.field("backupsWithoutKey", s.backups_without_key);
  f.field("lastDrill", s.last_drill);
}

static void map_fields(Fields& f, backup::Retention& r) {
  int64_t within_ms = r.within_seconds * 1000;
  f.field("last", r.last);
  f.duration("within", within_ms);
  f.field("daily", r.daily);
  f.field("weekly", r.weekly);
  f.field("monthly", r.monthly);
  r.within_seconds = within_ms / 1000;
}

void map_fields(Fields& f, plan::Schedule& s) {
  bool drills = false;
  int64_t drill_every = 1;
  f.time("metadata.creationTimestamp", s.created_ms);
  f.field("metadata.generation", s.generation);
  f.field("spec.suspend", s.suspend);
  f.field("spec.immediate", s.immediate);
  f.choice("spec.concurrencyPolicy", s.concurrency, std::array{"Forbid", "Allow", "Replace"});
  f.seconds("spec.startingDeadlineSeconds", s.deadline_ms);
  f.choice("spec.verify", drills, kVerifyModes);
  f.field("spec.verifyEvery", drill_every);
  if (!f.input("spec.retention").empty()) f.field("spec.retention", s.retention.emplace());
  f.field("status", s.status);
  s.drill_every = drills ? drill_every : 0;
  s.has_store = !f.input("spec.store").is_null();
}

void map_fields(Fields& f, plan::RestoreRequest& q) {
  f.field("spec.id", q.id);
  f.field("spec.dryRun", q.dry_run);
  f.field("spec.safetyBackup", q.safety_backup);
  f.field("spec.allowOtherCluster", q.allow_other_cluster);
  f.field("spec.bumpRevision", q.revision_bump);
}

}  // namespace fairlead::crd
