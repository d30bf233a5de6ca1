#include "operator/controller/backup_objects.h"

#include <algorithm>

#include "base/time.h"
#include "operator/controller/convert.h"
#include "operator/controller/jobs.h"
#include "operator/controller/objects.h"
#include "operator/controller/results.h"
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

template <typename Object>
Object named(const Json& json) {
  Object object;
  object.name = kube::name_of(json);
  object.uid = kube::uid_of(json);
  object.resource_version = kube::resource_version_of(json);
  object.created_ms = time_at(json, {"metadata", "creationTimestamp"});
  return object;
}

bool drills(const Json& object) { return string_at(object, {"spec", "verify"}) == "Restore"; }

Result<cron::Runs> runs_of(const Json& schedule, int64_t after_ms, int64_t now_ms) {
  return cron::runs(string_at(schedule, {"spec", "schedule"}), string_at(schedule, {"spec", "timeZone"}), after_ms,
                    now_ms);
}

plan::ScheduleStatus read_status(const Json& schedule) {
  const Json& status = at(schedule, {"status"});
  plan::ScheduleStatus out;
  out.generation = int_at(condition_of(schedule, kReady), {"observedGeneration"});
  out.last_due_ms = time_at(status, {"lastScheduleTime"});
  out.next_ms = time_at(status, {"nextScheduleTime"});
  out.last_success_ms = time_at(status, {"lastSuccessfulTime"});
  out.runs = int_at(status, {"runs"});
  if (const Json& drill = at(status, {"lastDrill"}); drill.is_object()) {
    out.last_drill = {string_at(drill, {"backup"}), time_at(drill, {"time"}), kube::bool_at(drill, {"succeeded"}),
                      int_at(drill, {"keys"}), int_at(drill, {"hash"})};
  }
  out.ready = read_condition(schedule, kReady);
  out.last_backup = read_condition(schedule, kLastBackup);
  out.verified = read_condition(schedule, kVerified);
  return out;
}

backup::Retention retention_of(const Json& rules) {
  constexpr int64_t kNanosPerSecond = 1'000'000'000;
  return {.last = int_at(rules, {"last"}),
          .within_seconds = parse_duration(string_at(rules, {"within"})).value_or(0) / kNanosPerSecond,
          .daily = int_at(rules, {"daily"}),
          .weekly = int_at(rules, {"weekly"}),
          .monthly = int_at(rules, {"monthly"})};
}

}  // namespace

plan::Backup backup_to_plan(const Json& backup) {
  const Json& status = at(backup, {"status"});
  auto b = named<plan::Backup>(backup);
  b.schedule = string_at(backup, {"metadata", "labels", kLabelSchedule});
  b.due_ms = time_at(backup, {"metadata", "annotations", kAnnotationDue});
  b.store = text_of(at(backup, {"spec", "store"}));
  b.place = string_at(status, {"store", "s3", "endpoint"}) + string_at(status, {"store", "volume", "claimName"});
  b.drill = drills(backup);
  b.status = {.verdict = verdict_of(backup),
              .drill = read_condition(backup, kVerified),
              .cluster_uid = string_at(status, {"clusterUID"}),
              .store = text_of(at(status, {"store"})),
              .snapshot = snapshot_at(status),
              .expired = kube::bool_at(status, {"expired"})};
  return b;
}

plan::Schedule schedule_to_plan(const Json& schedule, int64_t now_ms) {
  const Json& spec = at(schedule, {"spec"});
  auto s = named<plan::Schedule>(schedule);
  s.generation = kube::generation_of(schedule);
  s.status = read_status(schedule);
  if (const Result<cron::Runs> runs = runs_of(schedule, std::max(s.created_ms, s.status.last_due_ms), now_ms);
      runs.is_ok()) {
    s.due_ms = runs->due_ms;
    s.next_ms = runs->next_ms / 1000 * 1000;  // as the status holds it
  } else {
    s.error = runs.status().message();
  }
  s.suspend = kube::bool_at(spec, {"suspend"});
  s.immediate = kube::bool_at(spec, {"immediate"});
  s.has_store = spec.contains("store");
  const std::string policy = string_at(spec, {"concurrencyPolicy"});
  if (policy == "Allow") s.concurrency = plan::Concurrency::kAllow;
  if (policy == "Replace") s.concurrency = plan::Concurrency::kReplace;
  s.deadline_ms = int_at(spec, {"startingDeadlineSeconds"}) * 1000;
  s.drill_every = drills(schedule) ? int_at(spec, {"verifyEvery"}, 1) : 0;
  if (!at(spec, {"retention"}).empty()) s.retention = retention_of(at(spec, {"retention"}));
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
  Json out = {{"conditions", make_conditions(backup, status.verdict, now_ms)}};
  if (!status.drill.reason.empty())
    out["conditions"].push_back(make_condition(backup, kVerified, status.drill, now_ms));
  if (!status.cluster_uid.empty()) out["clusterUID"] = status.cluster_uid;
  if (!status.store.empty()) out["store"] = json_of(status.store);
  if (status.snapshot) out["snapshot"] = to_json(*status.snapshot);
  if (status.expired) out["expired"] = true;
  return out;
}

Json status_json(const Json& schedule, const plan::ScheduleStatus& status, int64_t now_ms) {
  Json out = {{"runs", status.runs},
              {"conditions", Json::array({make_condition(schedule, kReady, status.ready, now_ms),
                                          make_condition(schedule, kLastBackup, status.last_backup, now_ms),
                                          make_condition(schedule, kVerified, status.verified, now_ms)})}};
  out["observedGeneration"] = kube::generation_of(schedule);
  if (status.ready.reason == "InvalidSchedule" || status.ready.reason == "NoStore")
    out["conditions"].push_back(make_condition(
        schedule, "Stalled", {plan::Progress::kDone, status.ready.reason, status.ready.message}, now_ms));
  put_time(out, "lastScheduleTime", status.last_due_ms);
  put_time(out, "nextScheduleTime", status.next_ms);
  put_time(out, "lastSuccessfulTime", status.last_success_ms);
  if (const std::optional<plan::Drill>& d = status.last_drill) {
    out["lastDrill"] = {{"backup", d->backup}, {"succeeded", d->succeeded}, {"keys", d->keys}, {"hash", d->hash}};
    put_time(out["lastDrill"], "time", d->time_ms);
  }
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
