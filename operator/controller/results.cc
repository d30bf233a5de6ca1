#include "operator/controller/results.h"

#include <algorithm>

#include "base/text.h"
#include "operator/controller/backup_note.h"
#include "operator/controller/container_status.h"
#include "operator/controller/jobs.h"
#include "operator/controller/objects.h"
#include "operator/plan/plan.h"

namespace fairlead::ops {
namespace {

using kube::at;
using kube::int_at;
using kube::string_at;
using plan::Progress;
using plan::TaskState;

constexpr const char* kComplete = "Complete";
constexpr const char* kFailed = "Failed";

uint64_t timeline_in(const Json& result) {
  return parse_integer<uint64_t>(string_at(result, {"timeline"}), 16).value_or(0);
}

// Reads the result of `snapshot list`, or that of the restore which replaces it on earlier images.
void read_listing(const Json& result, plan::Job* job) {
  job->listed = result.contains("histories") || job->snapshot.restored;
  if (job->snapshot.restored && job->snapshot.revision > 1) job->histories.push_back(job->snapshot);
  for (const Json& history : at(result, {"histories"})) {
    plan::Snapshot& found = job->histories.emplace_back();
    found.cluster_uid = string_at(history, {"name"});
    found.time_ms = time_at(history, {"time"});
    found.revision = int_at(history, {"revision"});
    found.timeline = timeline_in(history);
  }
  job->state = {Progress::kDone, kComplete, ""};
  if (job->histories.empty() && int_at(result, {"unreadable"}) != 0)
    job->state = {Progress::kFailed, "JobFailed", "some objects in the store cannot be read"};
}

// Parses the contents of fairleadctl's --result-file.
void read_result(const Json& result, plan::Job* job) {
  const Json& restored = at(result, {"restored"});
  job->snapshot = {.location = string_at(result, {"location"}),
                   .time_ms = time_at(result, {"created"}),
                   .cluster_uid = string_at(result, {"name"}),
                   .revision = int_at(restored, {"revision"}, int_at(result, {"revision"})),
                   .size_bytes = int_at(result, {"snapshot", "bytes"}),
                   .stored_bytes = int_at(result, {"object", "bytes"}),
                   .sha256 = string_at(result, {"snapshot", "sha256"}),
                   .restored = restored.is_object(),
                   .keys = int_at(restored, {"keys"}),
                   .hash = int_at(restored, {"hash"}),
                   .skipped = int_at(restored, {"skipped"}),
                   .timeline = timeline_in(result),
                   .key_id = string_at(result, {"encryption", "keyID"})};
  read_backup_note(string_at(result, {"note"}), job);
  if (job->task == plan::Task::kList) return read_listing(result, job);
  job->data_bytes = int_at(restored, {"bytes"});
  job->auth_enabled = kube::bool_at(restored, {"authEnabled"});
  job->has_v2 = int_at(restored, {"v2Index"}) > 0;
  job->has_users = int_at(restored, {"users"}) > 1;
  const bool complete = job->task == plan::Task::kSave ? !job->snapshot.sha256.empty() : job->snapshot.restored;
  if (complete || job->task == plan::Task::kDelete || job->task == plan::Task::kChangeRole) {
    job->state = {Progress::kDone, kComplete, ""};
  } else {
    job->state = {Progress::kFailed, "JobFailed", "the Job's pod was deleted or did not write a result"};
  }
}

const Json& task_container(const Json& pod) {
  return main_container(at(pod, {"status", "containerStatuses"}), string_at(pod, {"metadata", "labels", kLabelTask}));
}

// The image of 2119c7e has no such field.
bool reports_no_data(const Json& result) {
  if (result.contains("noData")) return kube::bool_at(result, {"noData"});
  const std::string message = string_at(result, {"message"});
  return message.starts_with("there is no backup below ") && message.find("that is not damaged") == std::string::npos;
}

// A restore that is refused advises flags of fairleadctl. On Kubernetes, the user sets fields instead.
Json with_fields_for_flags(Json result) {
  constexpr std::pair<std::string_view, std::string_view> kFields[] = {{"--timeline", "spec.source.timeline"},
                                                                       {"--to-time", "spec.source.time"},
                                                                       {"--to-rev", "spec.source.revision"},
                                                                       {"the URL of", "the spec.source.path of"}};
  const std::string original = string_at(result, {"message"});
  std::string message = original;
  for (const auto& [flag, field] : kFields) message = replace_all(std::move(message), flag, field);
  if (message != original)
    result["message"] =
        message + "\nSet these fields in a new FairleadRestore. A path is a URL without the location of the store";
  return result;
}

// Returns the pod's result, or the problem that prevents one, or null.
Json result_of(const Json& pod) {
  const auto problem = [](const Json& state) {
    return Json{{"message", string_at(state, {"reason"}) + ": " + string_at(state, {"message"})}};
  };
  if (!string_at(pod, {"status", "reason"}).empty()) return problem(at(pod, {"status"}));  // evicted
  // This has no reason, because a damaged archive does not show that the backup is damaged.
  const Json& replay = main_container(at(pod, {"status", "initContainerStatuses"}), "replay");
  if (string_at(replay, {"name"}) == "replay" && int_at(replay, {"state", "terminated", "exitCode"}) != 0) {
    const Json result = Json::parse(string_at(replay, {"state", "terminated", "message"}), nullptr, false);
    return {{"message", "cannot replay the archive: " + string_at(result, {"message"})}};
  }
  if (const Json& container = task_container(pod); container.is_object()) {
    if (const Json& ended = at(container, {"state", "terminated"}); ended.is_object()) {
      Json result = Json::parse(string_at(ended, {"message"}), nullptr, false);
      if (!result.is_object()) return problem(ended);
      return task_of(pod) == plan::Task::kRestore ? with_fields_for_flags(std::move(result)) : result;
    }
    const Json& waiting = at(container, {"state", "waiting"});
    if (!string_at(waiting, {"message"}).empty()) return problem(waiting);
  }
  const Json& scheduled = condition_of(pod, "PodScheduled");
  return string_at(scheduled, {"status"}) == "False" ? problem(scheduled) : Json();
}

// Kubernetes reports mount failures and quota rejections only in Events.
TaskState not_started(const Json& job, std::string problem, int64_t age_ms) {
  constexpr int64_t kSlowStartMs = 30'000;
  if (problem.empty() && age_ms >= kSlowStartMs) {
    problem = "the Job's pod has not started; see kubectl get events";
    for (const Json& volume : at(job, {"spec", "template", "spec", "volumes"})) {
      const std::string secret = string_at(volume, {"secret", "secretName"});
      const std::string claim = string_at(volume, {"persistentVolumeClaim", "claimName"});
      if (!secret.empty()) problem += "; it needs Secret " + secret;
      if (!claim.empty()) problem += "; it needs PersistentVolumeClaim " + claim;
    }
  }
  return {age_ms > plan::kRequestPatienceMs ? Progress::kFailed : Progress::kWaiting, "JobFailed", std::move(problem)};
}

plan::Job job_to_plan(const Json& object, const std::vector<Json>& pods, int64_t now_ms) {
  plan::Job job;
  job.name = kube::name_of(object);
  job.uid = kube::uid_of(object);
  job.resource_version = kube::resource_version_of(object);
  job.owner_uid = string_at(kube::controller_of(object), {"uid"});
  job.task = task_of(object);
  job.finished_ms = finish_time_of(object);
  Json words;
  bool started = int_at(object, {"status", "failed"}) != 0;
  bool runs = false;  // A running pod may still write a result after the Job is marked as finished.
  for (const Json& pod : pods) {
    if (string_at(kube::controller_of(pod), {"uid"}) != job.uid) continue;
    if (Json said = result_of(pod); !said.is_null()) words = std::move(said);
    started |= string_at(pod, {"status", "phase"}) != "Pending";
    runs |= string_at(pod, {"status", "phase"}) == "Running";
    job.no_data = reports_no_data(words);
    // The Job's condition follows seconds later. With a sidecar that keeps running, neither it nor a retry ever comes.
    const Json& ended = at(task_container(pod), {"state", "terminated"});
    if (string_at(pod, {"status", "phase"}) == "Succeeded" ||
        (ended.is_object() && int_at(ended, {"exitCode"}, -1) == 0)) {
      read_result(words, &job);
      return job;
    }
    const bool held = at(pod, {"spec", "containers"}).size() > 1 && string_at(pod, {"status", "phase"}) == "Running";
    if (!ended.is_object() || !held || kube::is_terminating(pod)) continue;
    job.state = {Progress::kFailed, words.contains("reason") ? string_at(words, {"reason"}) : "JobFailed",
                 string_at(words, {"message"})};
    job.finished_ms = time_at(ended, {"finishedAt"});
    return job;
  }
  const TaskState own = task_state_of(object);
  const std::string reason = string_at(words, {"reason"}), message = string_at(words, {"message"});
  if (own.progress == Progress::kWaiting && !started) {
    const int64_t created_ms = time_at(object, {"metadata", "creationTimestamp"});
    job.state = not_started(object, message, now_ms - created_ms);
    if (job.state.progress == Progress::kFailed) job.finished_ms = created_ms + plan::kRequestPatienceMs;
  } else if (own.progress == Progress::kDone && !runs) {
    read_result({}, &job);
  } else if (own.progress != Progress::kFailed || (runs && reason.empty() && own.reason != "DeadlineExceeded")) {
    job.state.message = message;
  } else if (!reason.empty()) {
    job.state = {Progress::kFailed, reason, message};
  } else {
    job.state = {Progress::kFailed, "JobFailed", own.message + (message.empty() ? "" : ": " + message)};
  }
  return job;
}

}  // namespace

int64_t time_at(const Json& object, std::initializer_list<std::string_view> path) {
  const Result<int64_t> ms = kube::parse_time(string_at(object, path));
  return ms.is_ok() ? *ms : 0;
}

void sort_oldest_first(std::vector<Json>& objects) {
  std::stable_sort(objects.begin(), objects.end(), [](const Json& a, const Json& b) {
    return string_at(a, {"metadata", "creationTimestamp"}) < string_at(b, {"metadata", "creationTimestamp"});
  });
}

const Json& condition_of(const Json& object, std::string_view type) {
  static const Json kNone;
  for (const Json& c : at(object, {"status", "conditions"})) {
    if (string_at(c, {"type"}) == type) return c;
  }
  return kNone;
}

bool is_condition_true(const Json& object, std::string_view type) {
  return string_at(condition_of(object, type), {"status"}) == "True";
}

TaskState read_condition(const Json& object, std::string_view type) {
  const Json& c = condition_of(object, type);
  const std::string status = string_at(c, {"status"});
  const Progress other = status == "False" ? Progress::kFailed : Progress::kWaiting;
  return {status == "True" ? Progress::kDone : other, string_at(c, {"reason"}), string_at(c, {"message"})};
}

Json make_condition(const Json& object, const char* type, const TaskState& state, int64_t now_ms) {
  const char* other = state.progress == Progress::kFailed ? "False" : "Unknown";
  const char* status = state.progress == Progress::kDone ? "True" : other;
  const Json& before = condition_of(object, type);
  const int64_t since_ms = string_at(before, {"status"}) == status ? time_at(before, {"lastTransitionTime"}) : now_ms;
  return crd::to_json(crd::Condition{type, status, state.reason, state.message, kube::generation_of(object),
                                     kube::format_time(since_ms)});
}

TaskState task_state_of(const Json& object) {
  const TaskState complete = read_condition(object, kComplete), failed = read_condition(object, kFailed);
  if (failed.progress == Progress::kDone) return {Progress::kFailed, failed.reason, failed.message};
  return {complete.progress == Progress::kDone ? Progress::kDone : Progress::kWaiting, complete.reason,
          complete.message};
}

int64_t finish_time_of(const Json& object) {
  const Progress progress = task_state_of(object).progress;
  if (progress == Progress::kWaiting) return 0;
  return time_at(condition_of(object, progress == Progress::kDone ? kComplete : kFailed), {"lastTransitionTime"});
}

Json make_conditions(const Json& object, const TaskState& state, int64_t now_ms) {
  const auto one = [&](const char* type, Progress when) {
    const Progress holds = state.progress == when ? Progress::kDone : Progress::kFailed;
    return make_condition(object, type, {holds, state.reason, state.message}, now_ms);
  };
  Json conditions = Json::array({one(kComplete, Progress::kDone), one(kFailed, Progress::kFailed)});
  // kstatus does not recognize Complete and Failed.
  if (state.progress != Progress::kDone)
    conditions.push_back(one(state.progress == Progress::kFailed ? "Stalled" : "Reconciling", state.progress));
  return conditions;
}

Result<std::vector<plan::Job>> observe_jobs(kube::Api& api, const kube::ObjectKey& cluster, int64_t now_ms) {
  kube::ListOptions options;
  options.ns = cluster.ns;
  options.label_selector = std::string(kLabelJobOf) + "=" + cluster.name;
  std::vector<plan::Job> jobs;
  ASSIGN_OR_RETURN(const kube::ObjectList listed, api.list(gvr::kJobs, options));
  if (listed.items.empty()) return jobs;
  // Pods are read after Jobs, so that the pod of a completed Job contains its result.
  ASSIGN_OR_RETURN(kube::ObjectList pods, api.list(kube::gvr::kPods, options));
  sort_oldest_first(pods.items);
  for (const Json& job : listed.items) jobs.push_back(job_to_plan(job, pods.items, now_ms));
  return jobs;
}

Status delete_job(kube::Api& api, const kube::ObjectKey& job, const std::string& uid) {
  kube::DeleteOptions options;
  options.uid = uid;
  options.propagation = kube::Propagation::kBackground;  // a Job's default leaves its pods behind
  return api.remove(gvr::kJobs, job, options);
}

}  // namespace fairlead::ops
