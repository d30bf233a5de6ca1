// Handles the FairleadOperations that change a cluster's replication role. A Job runs each of them.
//
// An operation names the timeline that it applies to, and every promotion starts a new one. So neither an operation that
// is created again nor a delayed Job can promote a cluster twice (rule TasksRunOnce).
#include <algorithm>

#include "operator/plan/round.h"

namespace fairlead::plan {

namespace {

constexpr TimeMs kSourceSilentMs = 10'000;  // A source that was heard more recently is not lost.
constexpr TimeMs kSourceWatchMs = 30'000;
constexpr TimeMs kJobCheckMs = 1000;
constexpr std::string_view kReadyToStart = "JobStarting";

const Job* role_job(const Observed& o, const Request& q) {
  const auto it = std::ranges::find(o.role_jobs, q.uid, &Job::owner_uid);
  return it == o.role_jobs.end() ? nullptr : &*it;
}

bool is_pending_role_change(const Observed& o, const Request& q) {
  return q.changes_role() && q.finished_ms == 0 && !q.terminating && q.timeline == o.replication.timeline();
}

TaskState after_promotion(const Observed& o, const Request& q) {
  const ReplicationState& state = o.replication;
  const auto named = std::ranges::find(state.timelines, q.timeline);
  const std::string now = "the cluster is on timeline " + hex(state.timeline());
  if (named == state.timelines.end())
    return {Progress::kFailed, "WrongTimeline", now + ": copy status.replication.timeline into a new operation"};
  if (q.kind == RequestKind::kAbortSwitchover)
    return {Progress::kFailed, "Superseded", "a promotion has already happened; " + now};
  if (state.role != Role::kPrimary || named + 2 != state.timelines.end())
    return {Progress::kDone, "Superseded", "nothing was done, because a promotion has already happened; " + now};
  const bool was_drill = !state.ancestry.empty() && state.ancestry.own().origin == Origin::kDrill;
  if (was_drill != (q.kind == RequestKind::kDrill))
    return {Progress::kFailed, "Superseded",
            was_drill ? "the cluster was promoted for a drill" : "the cluster was promoted, but not for a drill"};
  if (was_drill)
    return {
        Progress::kDone, "DrillStarted",
        "this cluster accepts writes for a test, and its source has no standby until you end the drill with kubectl "
        "fairlead reseed"};
  if (state.forced && q.kind == RequestKind::kSwitchover)
    return {Progress::kFailed, "Superseded", "the cluster was promoted by force, so writes may be missing"};
  if (o.cluster.source == SourceKind::kArchive)
    return {Progress::kDone, "Promoted",
            "this cluster is a primary, but the former one cannot be demoted through its archive: stop it yourself"};
  return {Progress::kDone, "Promoted", "this cluster is the primary; point the clients at it"};
}

TaskState job_progress(const Request& q, const Job& job) {
  if (job.state.progress == Progress::kFailed)
    return {Progress::kFailed, "JobFailed",
            job.state.message + (q.kind == RequestKind::kSwitchover
                                     ? " If the source still rejects writes, repeat the switchover or abort it."
                                     : "")};
  if (job.state.progress == Progress::kDone && q.kind == RequestKind::kAbortSwitchover)
    return {Progress::kDone, "Aborted", "no switchover is in progress, and the source accepts writes"};
  return {Progress::kWaiting, "JobRunning",
          job.state.message.empty() ? "see kubectl logs job/" + job.name : job.state.message};
}

TaskState before_job(const Observed& o, const Request& q) {
  const ReplicationState& state = o.replication;
  const TimeMs age_ms = o.now_ms - q.created_ms;
  const Progress patient = age_ms > kRequestPatienceMs ? Progress::kFailed : Progress::kWaiting;
  if (state.role == Role::kUnknown) return {patient, "NoQuorum", "no quorum has reported the cluster's role"};
  if (state.role == Role::kPrimary || (state.role == Role::kDemoted && q.kind != RequestKind::kPromote))
    return {Progress::kFailed, "NotAStandby", "spec.clusterRef must name the standby"};
  if (q.kind == RequestKind::kDrill && !state.records_ancestry)
    return {Progress::kFailed, "ImageTooOld", "a drill needs Fairlead 0.3.0 or later on both clusters"};
  if (q.kind == RequestKind::kDrill && (state.seeding || state.switchover))
    return {patient, "NotInSync", "a drill needs a standby that has a complete copy, and is not in a switchover"};
  const bool needs_source = q.kind == RequestKind::kSwitchover || q.kind == RequestKind::kAbortSwitchover;
  // The Job's pod would wait for the Secret.
  if (!o.source.missing_secret.empty() && (needs_source || (q.kind == RequestKind::kPromote && !q.source_isolated)))
    return {
        Progress::kFailed, "SecretMissing",
        "the source cannot be asked, because Secret " + o.source.missing_secret + " does not exist" +
            (needs_source ? "" : ". If the source is lost, promote with --source-isolated (promote.sourceIsolated)")};
  if (needs_source && o.source.certificate.ends_ms != 0 && o.now_ms >= o.source.certificate.ends_ms)
    return {Progress::kFailed, "CertificateExpired",
            o.source.certificate.description + " expired at " + o.source.certificate.ends};
  if (needs_source && o.cluster.source != SourceKind::kCluster)
    return {Progress::kFailed, "NoSource", "a switchover needs clusterRef or endpoints in spec.replication.source"};
  if (o.cluster.paused) return {patient, "Paused", "the cluster is paused by spec.paused"};
  if (q.kind == RequestKind::kPromote && state.role == Role::kStandby && o.cluster.source == SourceKind::kCluster &&
      state.lag_ms < kSourceSilentMs)
    return {age_ms > kSourceWatchMs ? Progress::kFailed : Progress::kWaiting, "SourceAlive",
            "the source still responds: use a switchover, which loses nothing. For a test, use a drill"};
  // A forced promotion does not wait, because a switchover from a lost source only ends at its timeout.
  for (const Request& other : o.requests) {
    if (&other == &q || !is_pending_role_change(o, other) || other.kind != RequestKind::kSwitchover) continue;
    // Nor does a switchover that confirms the isolation of an etcd, for whose end the other one is waiting.
    const bool confirms = q.source_isolated && !other.source_isolated && other.created_ms <= q.created_ms;
    if (q.kind == RequestKind::kAbortSwitchover || (q.kind == RequestKind::kSwitchover && &other < &q && !confirms))
      return {patient, "OtherOperation", "waiting for FairleadOperation " + other.name};
  }
  return {patient, std::string(kReadyToStart), "waiting for the Job to be created"};
}

TaskState role_change_state(const Observed& o, const Request& q) {
  // An operation that is applied together with a new cluster was meant for its predecessor.
  if (!o.cluster.journal.cluster_id) return {Progress::kFailed, "NotAStandby", "the cluster is not formed yet"};
  const Job* job = role_job(o, q);
  if (o.replication.role == Role::kUnknown && job != nullptr)
    return {Progress::kWaiting, "NoQuorum", "no quorum has reported the cluster's role"};
  if (o.replication.role != Role::kUnknown && q.timeline != o.replication.timeline()) return after_promotion(o, q);
  for (const Request& other : o.requests)
    if (q.kind == RequestKind::kSwitchover && other.kind == RequestKind::kAbortSwitchover &&
        is_pending_role_change(o, other))
      return {Progress::kFailed, "Aborted", "see FairleadOperation " + other.name};
  return job != nullptr ? job_progress(q, *job) : before_job(o, q);
}

}  // namespace

RequestReport report_role_change(const Observed& o, const Request& request) {
  TaskState state = role_change_state(o, request);
  return {request.name, state.progress, std::move(state.reason), std::move(state.message)};
}

void change_role(Round& r) {
  // This includes a Job whose pod could not start: it must not act after its operation was reported as failed.
  for (const Request& q : r.o.requests) {
    const Job* job = role_job(r.o, q);
    if (q.changes_role() && q.finished_ms != 0 && job != nullptr)
      return r.act(DeleteJob{ref(*job)}, "Cleanup", "FairleadOperation " + q.name + " has finished",
                   {rule::kCheckOwnership});
  }
  for (const Request& q : r.o.requests) {
    if (!is_pending_role_change(r.o, q)) continue;
    r.wake_at(r.o.now_ms + kJobCheckMs);
    const TaskState state = role_change_state(r.o, q);
    if (state.progress != Progress::kWaiting || state.reason != kReadyToStart) continue;
    Journal next = r.journal;
    if (q.kind == RequestKind::kPromote) next.lost_timeline = r.cluster.source == SourceKind::kCluster ? q.timeline : 0;
    if (next != r.journal)
      return r.write(std::move(next), state.reason, "recording whether the source must be demoted",
                     {rule::kIntentBeforeEffect});
    return r.act(CreateRoleJob{ref(q)}, state.reason, "starting the Job of FairleadOperation " + q.name,
                 {rule::kIntentBeforeEffect, rule::kTasksRunOnce});
  }
}

}  // namespace fairlead::plan
