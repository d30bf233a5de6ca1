#include "operator/controller/backup_objects.h"

#include <algorithm>

#include "operator/controller/jobs.h"
#include "operator/controller/objects.h"
#include "operator/controller/results.h"
#include "operator/crd/tasks.h"
#include "operator/cron/cron.h"

namespace fairlead::ops {
namespace {

using kube::at;
using kube::int_at;
using kube::string_at;

constexpr const char* kAnnotationDue = "fairlead.io/scheduled-time";
constexpr const char* kReady = "Ready";
constexpr const char* kLastBackup = "LastBackupSucceeded";
constexpr const char* kVerified = "RestoreVerified";

Result<cron::Runs> runs_of(const Json& schedule, int64_t after_ms, int64_t now_ms) {
  return cron::runs(string_at(schedule, {"spec", "schedule"}), string_at(schedule, {"spec", "timeZone"}), after_ms,
                    now_ms);
}

}  // namespace

plan::Backup backup_to_plan(const Json& backup) {
  const Json& status = at(backup, {"status"});
  auto b = crd::read_task<plan::Backup>(backup);
  b.schedule = string_at(backup, {"metadata", "labels", kLabelSchedule});
  b.due_ms = time_at(backup, {"metadata", "annotations", kAnnotationDue});
  b.store_address =
      string_at(status, {"store", "s3", "endpoint"}) + string_at(status, {"store", "volume", "claimName"});
  b.status.state = task_state_of(backup);
  b.status.drill = read_condition(backup, kVerified);
  return b;
}

plan::Schedule schedule_to_plan(const Json& schedule, int64_t now_ms) {
  auto s = crd::read_task<plan::Schedule>(schedule);
  s.status.generation = int_at(condition_of(schedule, kReady), {"observedGeneration"});
  s.status.ready = read_condition(schedule, kReady);
  s.status.last_backup = read_condition(schedule, kLastBackup);
  s.status.verified = read_condition(schedule, kVerified);
  if (const Result<cron::Runs> runs = runs_of(schedule, std::max(s.created_ms, s.status.last_due_ms), now_ms);
      runs.is_ok()) {
    s.due_ms = runs->due_ms;
    s.next_ms = runs->next_ms / 1000 * 1000;  // The status stores only seconds.
  } else {
    s.error = runs.status().message();
  }
  return s;
}

int64_t backup_due_ms(const Json& schedule) {
  const int64_t success_ms = time_at(schedule, {"status", "lastSuccessfulTime"});
  const int64_t since_ms = std::max(success_ms, time_at(schedule, {"metadata", "creationTimestamp"}));
  if (success_ms == 0 && kube::bool_at(schedule, {"spec", "immediate"})) return since_ms;
  const Result<cron::Runs> runs = runs_of(schedule, since_ms, since_ms);
  return runs.is_ok() ? runs->next_ms : since_ms;
}

Json status_json(const Json& backup, const plan::BackupStatus& status, int64_t now_ms) {
  Json out = crd::to_json(status);
  out["conditions"] = make_conditions(backup, status.state, now_ms);
  if (!status.drill.reason.empty())
    out["conditions"].push_back(make_condition(backup, kVerified, status.drill, now_ms));
  return out;
}

Json status_json(const Json& schedule, const plan::ScheduleStatus& status, int64_t now_ms) {
  Json out = crd::to_json(status);
  out["conditions"] = Json::array({make_condition(schedule, kReady, status.ready, now_ms),
                                   make_condition(schedule, kLastBackup, status.last_backup, now_ms),
                                   make_condition(schedule, kVerified, status.verified, now_ms)});
  out["observedGeneration"] = kube::generation_of(schedule);
  if (status.ready.reason == "InvalidSchedule" || status.ready.reason == "NoStore")
    out["conditions"].push_back(make_condition(
        schedule, "Stalled", {plan::Progress::kDone, status.ready.reason, status.ready.message}, now_ms));
  return out;
}

// It has no owner: deleting a schedule must not make its backups harder to find.
Json scheduled_backup_object(const Json& schedule, const plan::CreateScheduledBackup& action) {
  Json spec = {{"verify", action.drill ? "Restore" : "Checksum"}};
  for (const char* field : {"clusterRef", "store", "timeoutSeconds"}) {
    if (const Json& value = at(schedule, {"spec", field}); !value.is_null()) spec[field] = value;
  }
  return {{"apiVersion", crd::kApiVersion},
          {"kind", crd::kBackupKind},
          {"metadata",
           {{"namespace", kube::namespace_of(schedule)},
            {"name", action.name},
            {"labels", {{kLabelSchedule, action.schedule}, {kLabelCluster, at(spec, {"clusterRef", "name"})}}},
            {"annotations", {{kAnnotationDue, kube::format_time(action.due_ms)}}}}},
          {"spec", spec}};
}

}  // namespace fairlead::ops
