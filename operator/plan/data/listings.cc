// Handles the FairleadOperations that list a cluster's backup store. The list is the log of a Job's pod, which stays
// until the operation is deleted.
#include <algorithm>

#include "operator/plan/round.h"

namespace fairlead::plan {

namespace {

const Job* job_of_listing(const Observed& o, const Request& q) {
  const auto it = std::ranges::find(o.role_jobs, q.uid, &Job::owner_uid);
  return it == o.role_jobs.end() ? nullptr : &*it;
}

}  // namespace

RequestReport report_listing(const Observed& o, const Request& q) {
  if (!o.cluster.has_store) return {q.name, Progress::kFailed, "NoStore", "the cluster has no spec.backup.store"};
  const Job* job = job_of_listing(o, q);
  if (job == nullptr) return {q.name, Progress::kWaiting, "JobStarting", "waiting for the Job to be created"};
  const TaskState& state = job->state;
  if (state.progress == Progress::kFailed && job->no_data)
    return {q.name, Progress::kDone, "NoBackups", "the store has no backups at this path"};
  if (state.progress == Progress::kFailed) return {q.name, Progress::kFailed, state.reason, state.message};
  return {q.name, state.progress, state.progress == Progress::kDone ? "Listed" : "JobRunning",
          state.message.empty() ? "see kubectl logs job/" + job->name : state.message};
}

void list_backups(Round& r) {
  constexpr TimeMs kJobCheckMs = 1000;
  for (const Request& q : r.o.requests) {
    if (q.kind != RequestKind::kListBackups || q.finished_ms != 0 || q.terminating || !r.cluster.has_store) continue;
    r.wake_at(r.o.now_ms + kJobCheckMs);
    if (job_of_listing(r.o, q) == nullptr)
      return r.act(CreateRoleJob{ref(q)}, "JobStarting", "listing the backup store for FairleadOperation " + q.name,
                   {rule::kIntentBeforeEffect});
  }
}

}  // namespace fairlead::plan
