#include "operator/controller/backup_reconciler.h"

#include <algorithm>
#include <tuple>

#include "base/backup_key/key.h"
#include "operator/controller/backup_objects.h"
#include "operator/controller/certificates.h"
#include "operator/controller/convert.h"
#include "operator/controller/execute.h"
#include "operator/controller/jobs.h"
#include "operator/controller/log.h"
#include "operator/controller/objects.h"
#include "operator/controller/requests.h"
#include "operator/controller/results.h"

namespace fairlead::ops {
namespace {

constexpr int64_t kBusyPeriodMs = 2000;                                // pods of Jobs are not watched
constexpr int64_t kExpiryPeriodMs = 60'000;                            // interval for retrying failed deletions
constexpr int64_t kIdlePeriodMs = 600'000;                             // bounded because the wall clock may jump
constexpr int64_t kStorePeriodMs = 60'000, kMissingPeriodMs = 10'000;  // The Secrets of a store are not watched.
constexpr size_t kChangesPerRound = 32;                                // other clusters wait for the same workers

class BackupRound {
 public:
  BackupRound(kube::Api& api, kube::EventRecorder& events, const Defaults& defaults, const kube::ObjectKey& key)
      : api_(api), events_(events), defaults_(defaults), key_(key) {}

  // Reads Jobs before backups. A Job is deleted only after its result is in the backup, so no result is missed.
  Status observe(int64_t now_ms) {
    o_.now_ms = now_ms;
    ASSIGN_OR_RETURN(o_.jobs, observe_jobs(api_, key_, now_ms));
    ASSIGN_OR_RETURN(std::vector<Json> schedules, list_referring(api_, gvr::kSchedules, key_));
    ASSIGN_OR_RETURN(std::vector<Json> backups, list_referring(api_, gvr::kBackups, key_));
    for (Json& schedule : schedules) {
      if (kube::is_terminating(schedule)) continue;
      o_.schedules.push_back(schedule_to_plan(schedule, now_ms));
      schedules_[o_.schedules.back().name] = std::move(schedule);
    }
    for (Json& backup : backups) {
      if (kube::is_terminating(backup)) continue;
      o_.backups.push_back(backup_to_plan(backup));
      backups_[o_.backups.back().name] = std::move(backup);
    }
    RETURN_IF_ERROR(observe_cluster());
    for (plan::Schedule& s : o_.schedules) {
      const Json store = s.has_store ? kube::at(schedules_.at(s.name), {"spec", "store"}) : crd::json_of(o_.store);
      ASSIGN_OR_RETURN(s.missing, missing_part_of(store));
      RETURN_IF_ERROR(read_key_ids(kube::string_at(store, {"encryptionKeySecret"}), &s));
    }
    return {};
  }

  Outcome act() {
    std::vector<plan::BackupChange> changes = plan::plan_backups(o_);
    Outcome outcome{Status(), changes.size() > kChangesPerRound ? 0 : pause_ms(), false, ""};
    changes.resize(std::min(changes.size(), kChangesPerRound));
    for (const plan::BackupChange& change : changes) {
      std::visit([&](const auto& c) { note(c.kName, c.name, run(c), &outcome); }, change);
      if (kube::is_transient(outcome.status)) break;
    }
    return outcome;
  }

  std::vector<ScheduleMetrics> schedule_metrics() const {
    std::vector<ScheduleMetrics> all;
    for (const plan::Schedule& s : o_.schedules) {
      all.push_back({key_, s.name, s.suspend || o_.scaled_to_zero || o_.in_drill, backup_due_ms(schedules_.at(s.name)),
                     0, 0, s.status});
      for (const plan::Backup& b : o_.backups) {
        if (b.schedule != s.name || !b.status.snapshot) continue;
        ++all.back().backups;
        all.back().stored_bytes += b.status.snapshot->stored_bytes;
      }
    }
    return all;
  }

 private:
  Result<std::string> missing_part_of(const Json& store) {
    using kube::string_at;
    const std::tuple<const kube::Gvr&, const char*, std::string> parts[] = {
        {kube::gvr::kSecrets, "Secret ", string_at(store, {"s3", "credentialsSecret"})},
        {kube::gvr::kSecrets, "Secret ", string_at(store, {"s3", "caSecret"})},
        {kube::gvr::kSecrets, "Secret ", string_at(store, {"encryptionKeySecret"})},
        {kube::gvr::kPersistentVolumeClaims, "PersistentVolumeClaim ", string_at(store, {"volume", "claimName"})}};
    for (const auto& [gvr, kind, name] : parts) {
      if (name.empty()) continue;
      const Status found = api_.get(gvr, {key_.ns, name}).status();
      if (found.code() == Code::kNotFound) return kind + name;
      if (found.code() != Code::kPermissionDenied) RETURN_IF_ERROR(found);
    }
    return std::string();
  }

  Status read_key_ids(const std::string& secret_name, plan::Schedule* schedule) {
    if (secret_name.empty() || !schedule->missing.empty()) return {};
    const Result<Json> secret = api_.get(kube::gvr::kSecrets, {key_.ns, secret_name});
    if (secret.code() == Code::kPermissionDenied) return {};
    RETURN_IF_ERROR(secret.status());
    std::vector<std::string>& ids = schedule->key_ids.emplace();
    const Result<backup::Key> key = backup::parse_key(text_at(*secret, "key"));
    if (!key.is_ok()) return {};
    ids.push_back(key->id_text());
    for (const std::string& earlier : key->earlier) ids.push_back(backup::Key{earlier}.id_text());
    return {};
  }

  Status observe_cluster() {
    cluster_.meta.name_space = key_.ns;
    cluster_.meta.name = key_.name;
    ASSIGN_OR_RETURN(const std::optional<Json> cluster, get_optional(api_, gvr::kClusters, key_));
    if (!cluster) return {};
    ASSIGN_OR_RETURN(cluster_, crd::parse_cluster(*cluster));
    o_.cluster_uid = founding_uid(cluster_);
    o_.scaled_to_zero = cluster_.spec.target.replicas == 0;
    o_.store = cluster_.spec.store;
    o_.reachable = !snapshot_endpoints(cluster_).empty();
    o_.available = o_.reachable && !cluster_.meta.terminating &&
                   read_condition(*cluster, "QuorumHealthy").progress == plan::Progress::kDone;
    const plan::Journal& journal = cluster_.status.journal;
    o_.awaits_data = journal.gate != plan::Gate::kOpen || read_condition(*cluster, "Replicating").reason == "Seeding";
    if (journal.seeded) o_.seeded_line = journal.ancestry;
    o_.in_drill = read_condition(*cluster, "Replicating").reason == "Drill";
    const plan::TaskState earlier = read_condition(*cluster, "EarlierData");
    if (earlier.reason == "StoreUnreadable") o_.store_error = earlier.message;
    // A backup that is ahead of the volumes is the only copy of some writes, and waits for the user to restore it.
    o_.restoring = journal.restore.has_value() || earlier.reason == "VolumesOutdated" ||
                   earlier.reason == "CheckingStore" ||
                   (earlier.reason == "UnusedData" && journal.candidates.has(plan::Candidate::kBackup));
    // So is a backup that is ahead of the source. The condition cannot show that while the members are down or copying.
    const bool uncompared =
        o_.awaits_data || !o_.available || (journal.seeded && cluster_.status.replication.role == plan::Role::kUnknown);
    o_.restoring |= earlier.reason == "SourceLacksData" || (cluster_.spec.replication && uncompared);
    return {};
  }

  // Returns the delay until the next reconciliation, unless a watch event arrives. Each write causes such an event.
  int64_t pause_ms() const {
    int64_t pause = -1;
    const auto within = [&pause](int64_t ms) { pause = pause < 0 ? ms : std::min(pause, ms); };
    for (const plan::Schedule& s : o_.schedules) {
      within(s.next_ms == 0 ? kIdlePeriodMs : std::clamp<int64_t>(s.next_ms - o_.now_ms, 1, kIdlePeriodMs));
      if (const int64_t retry_ms = plan::retry_time(o_, s); retry_ms > o_.now_ms) within(retry_ms - o_.now_ms);
      within(s.missing.empty() ? kStorePeriodMs : kMissingPeriodMs);
    }
    for (const plan::Backup& b : o_.backups) {
      if (b.status.state.progress == plan::Progress::kWaiting) within(kBusyPeriodMs);
      if (b.status.expired) within(kExpiryPeriodMs);
    }
    return pause;
  }

  void note(std::string_view action, const std::string& object, const Status& status, Outcome* outcome) const {
    const std::string name(action), cluster = key_.to_string();
    if (status.is_ok()) {
      log_info("action taken", {{"cluster", cluster}, {"action", name}, {"object", object}});
    } else {
      log_warn("action failed",
               {{"cluster", cluster}, {"action", name}, {"object", object}, {"error", status.to_string()}});
      outcome->status = status;
    }
    if (!status.is_ok() || outcome->status.is_ok()) outcome->action = name;
    outcome->acted |= status.is_ok();
  }

  Status create(const kube::Gvr& gvr, Json object) {
    return api_.create(gvr, std::move(object), {kFieldManager, "", false}).status();
  }

  Status run(const plan::WriteBackup& a) {
    const Json& backup = backups_.at(a.name);
    RETURN_IF_ERROR(write_status(api_, gvr::kBackups, backup, status_json(backup, a.status, o_.now_ms)).status());
    emit_result_event(events_, backup, a.status.state, o_.now_ms);
    return {};
  }
  Status run(const plan::CreateBackupJob& a) {
    const Json& backup = backups_.at(a.name);
    // Reread the backup: a second Job after the first one finished would save an untracked snapshot.
    ASSIGN_OR_RETURN(const Json now, api_.get(gvr::kBackups, {key_.ns, a.name}));
    if (kube::resource_version_of(now) != kube::resource_version_of(backup)) {
      return {Code::kAborted, "FairleadBackup " + a.name + " has changed since it was read"};
    }
    Status created = create(gvr::kJobs, backup_job(backup, a.task, cluster_, defaults_));
    if (!is_permanent_rejection(created) || a.task == plan::Task::kDelete) return created;
    plan::BackupStatus status = backup_to_plan(backup).status;
    status.state = {plan::Progress::kFailed, "ActionRefused", std::string(created.message())};
    return run(plan::WriteBackup{a.name, std::move(status)});
  }
  Status run(const plan::DeleteJob& a) { return delete_job(api_, {key_.ns, a.name}, a.uid); }
  Status run(const plan::DeleteBackup& a) {
    return api_.remove(gvr::kBackups, {key_.ns, a.name},
                       {a.uid, a.resource_version, {}, kube::Propagation::kBackground});
  }
  Status run(const plan::WriteSchedule& a) {
    const Json& schedule = schedules_.at(a.name);
    return write_status(api_, gvr::kSchedules, schedule, status_json(schedule, a.status, o_.now_ms)).status();
  }
  Status run(const plan::CreateScheduledBackup& a) {
    const Json& schedule = schedules_.at(a.schedule);
    Status created = create(gvr::kBackups, scheduled_backup_object(schedule, a));
    if (is_permanent_rejection(created)) {
      emit_result_event(events_, schedule, {plan::Progress::kFailed, "ActionRefused", std::string(created.message())},
                        o_.now_ms);
    }
    return created;
  }

  kube::Api& api_;
  kube::EventRecorder& events_;
  const Defaults& defaults_;
  const kube::ObjectKey& key_;
  crd::Cluster cluster_;
  std::map<std::string, Json> schedules_, backups_;  // by name
  plan::BackupsObserved o_;
};

}  // namespace

BackupReconciler::BackupReconciler(kube::Api& api, kube::EventRecorder& events, std::function<int64_t()> now_ms,
                                   Defaults defaults)
    : api_(api), events_(events), now_ms_(std::move(now_ms)), defaults_(std::move(defaults)) {}

Outcome BackupReconciler::reconcile(const kube::ObjectKey& cluster) {
  BackupRound round(api_, events_, defaults_, cluster);
  if (const Status observed = round.observe(now_ms_()); !observed.is_ok()) return {observed, 0, false, ""};
  std::vector<ScheduleMetrics> metrics = round.schedule_metrics();
  {
    const std::lock_guard lock(mutex_);
    metrics_.erase(cluster);
    if (!metrics.empty()) metrics_[cluster] = std::move(metrics);
  }
  return round.act();
}

bool BackupReconciler::has_schedules(const kube::ObjectKey& cluster) const {
  const std::lock_guard lock(mutex_);
  return metrics_.contains(cluster);
}

std::vector<ScheduleMetrics> BackupReconciler::schedule_metrics() const {
  const std::lock_guard lock(mutex_);
  std::vector<ScheduleMetrics> all;
  for (const auto& [cluster, schedules] : metrics_) all.insert(all.end(), schedules.begin(), schedules.end());
  return all;
}

}  // namespace fairlead::ops
