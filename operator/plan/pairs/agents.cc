// Runs a cluster's agents: the pods that replicate to it, demote its former primary, or archive its changes. Agents have
// no state, and two of one kind are harmless, so a replacement does not wait for the old pod to stop.
#include <algorithm>

#include "base/planted.h"
#include "operator/plan/pairs/pair.h"
#include "operator/plan/round.h"

namespace fairlead::plan {

namespace {

constexpr TimeMs kContactLostMs = 10'000;
constexpr TimeMs kArchiveLagMaxMs = 60'000;

const Agent* find_agent(const Observed& o, Task task) {
  for (const Agent& agent : o.agents)
    if (agent.task == task && agent.current && !agent.pod.terminating &&
        (!agent.node_lost || PLANTED(kOperatorAgentStays)))
      return &agent;
  return nullptr;
}

bool needs_agent(const Observed& o, Task task) {
  const Cluster& cluster = o.cluster;
  const bool configured = task == Task::kArchive ? cluster.archives : cluster.source != SourceKind::kNone;
  if (!configured || cluster.terminating || hibernated(cluster.journal)) return false;
  if (o.replication.role == Role::kUnknown || !cluster.journal.cluster_id || !o.client_service)
    return find_agent(o, task) != nullptr;
  const ReplicationState& state = o.replication;
  if (task == Task::kReplicate)
    return follows_source(o) && (!o.source.state.is_test_data() || PLANTED(kOperatorFollowsDrill));
  if (state.is_test_data() || cluster.journal.gate == Gate::kUntilChecked) return false;
  if (task == Task::kFence)
    return state.role == Role::kPrimary && state.forced && cluster.source == SourceKind::kCluster &&
           state.timelines.size() > 1 && state.timelines.end()[-2] == cluster.journal.lost_timeline;
  return !follows_source(o) || (state.role != Role::kStandby && find_agent(o, task) != nullptr);
}

// A fence pod that has succeeded stays, as the record that the former primary was demoted.
bool must_restart(const Observed& o, const Agent& agent) {
  const bool ended =
      agent.pod.phase == PodPhase::kFailed || (agent.pod.phase == PodPhase::kSucceeded && agent.task != Task::kFence);
  return ended && o.now_ms - agent.pod.created_ms >= kFailedPodAgeMinMs;
}

std::string agent_details(const Observed& o, Task task) {
  const Agent* agent = find_agent(o, task);
  if (agent == nullptr) return "no pod runs this task yet";
  if (!agent->pod.problem.empty()) return "pod " + agent->pod.name + ": " + agent->pod.problem;
  return (agent->pod.phase == PodPhase::kPending ? "see kubectl describe pod " : "see kubectl logs ") + agent->pod.name;
}

std::string source_unreachable_text(const Observed& o) {
  return o.replication.role == Role::kPrimary ? source_unreachable(o).text
                                              : "the source cannot be reached (" + o.source.error + ")";
}

std::optional<Condition> replication_condition(const Observed& o) {
  const ReplicationState& state = o.replication;
  const auto problem = [](const char* reason, const std::string& text) {
    return Condition{"Replicating", Truth::kFalse, reason, text};
  };
  const Journal& journal = o.cluster.journal;
  if (state.is_test_data() && state.role == Role::kPrimary)
    return problem("Drill", "this cluster is the copy of a drill, and follows no source. " + reseed_advice(o.cluster));
  if (journal.gate == Gate::kUntilStandby && state.role == Role::kPrimary && state.has_keys())
    return problem("NotEmpty",
                   "a client wrote to this cluster before it became a standby. " + reseed_advice(o.cluster));
  if (!follows_source(o)) {
    const Agent* fence = find_agent(o, Task::kFence);
    if (needs_agent(o, Task::kFence) && (fence == nullptr || fence->pod.phase != PodPhase::kSucceeded))
      return problem("SourceNotDemoted",
                     "the former primary may still accept writes; " + agent_details(o, Task::kFence));
    if (o.cluster.source == SourceKind::kArchive && state.forced)
      return problem("SourceNotDemoted",
                     "the former primary may still accept writes, because it cannot be demoted through its archive. "
                     "Make sure that it is stopped and is not created again, and then remove spec.replication");
    if (!o.cluster.starts_as_standby || state.ancestry.parent() != 0 || state.timelines.size() > 1 ||
        journal.source_checks != 0 || journal.gate != Gate::kOpen)
      return std::nullopt;
    return problem("NotEmpty", "this cluster is a primary with its own data. " + reseed_advice(o.cluster) +
                                   ". Otherwise set spec.replication.initialRole to Primary");
  }
  if (state.role == Role::kUnknown)
    return Condition{"Replicating", Truth::kUnknown, "NoQuorum", "no quorum has reported the cluster's role"};
  if (o.cluster.source == SourceKind::kNone)
    return problem("NoSource", "this cluster rejects writes: set spec.replication.source to the primary");
  const std::string details = agent_details(o, Task::kReplicate);
  if (has_diverged(o) && fairlead::relate(state.position(), o.source.state.position()) == Relation::kUnrelated)
    return problem(
        "Diverged",
        "the source has unrelated data. If it has started empty after a loss, this cluster may have the only "
        "copy: keep it by stopping the source and running kubectl fairlead promote. " +
            reseed_advice(o.cluster));
  if (has_diverged(o))
    return problem("Diverged",
                   "the source was restored, or replaced this cluster in a forced promotion, so their "
                   "histories differ. " +
                       reseed_advice(o.cluster));
  if (o.source.state.is_test_data()) return problem("SourceIsDrill", "the source is the copy of a drill");
  if (const SourceCertificate& c = o.source.certificate; c.ends_ms != 0 && o.now_ms >= c.ends_ms)
    return problem("CertificateExpired", c.description + " expired at " + c.ends);
  if (state.role == Role::kDemoted) return problem("Demoted", "waiting to follow the new primary; " + details);
  if (state.switchover)
    return problem("SwitchoverPending", "the source may reject writes until the switchover is finished or aborted");
  // The replicator may reach a source that the operator cannot.
  if (has_source_cluster(o) && !o.source.answered && (state.role == Role::kPrimary || state.lag_ms > kContactLostMs))
    return problem("SourceUnreachable", source_unreachable_text(o) + "; " + details);
  if (const Agent* agent = find_agent(o, Task::kReplicate); agent != nullptr && !agent->pod.problem.empty())
    return problem("ReplicatorFailed", details);
  if (state.seeding || state.role == Role::kPrimary)
    return problem("Seeding", "the copy of the source is not complete yet; " + details);
  if (state.lag_ms > kReplicationLagMaxMs && o.cluster.source == SourceKind::kArchive)
    return problem("Lagging", "the standby is over 90 s behind; " + details +
                                  ". A standby cannot follow a source that was restored. " + reseed_advice(o.cluster));
  if (state.lag_ms > kReplicationLagMaxMs) return problem("Lagging", "the standby is over 90 s behind; " + details);
  return Condition{"Replicating", Truth::kTrue, "InSync", "the standby is following its source"};
}

Condition archive_condition(const Observed& o) {
  const ArchiveState& state = o.archive;
  const auto problem = [&](const char* reason, const std::string& text) {
    return Condition{"Archiving", Truth::kFalse, reason,
                     text + "; " + (state.error.empty() ? agent_details(o, Task::kArchive) : state.error)};
  };
  if (state.pod.empty()) return problem("ArchiverUnavailable", "the archiver does not respond on port 2381");
  if (state.last_ms == 0) return problem("NoBaseBackup", "the first base backup is not complete yet");
  if (state.lag_ms > kArchiveLagMaxMs) return problem("Lagging", "the archive is over a minute behind");
  return {"Archiving", Truth::kTrue, "InSync", "changes are being archived"};
}

}  // namespace

bool follows_source(const Observed& o) {
  const ReplicationState& state = o.replication;
  if (state.role == Role::kUnknown) return o.cluster.source != SourceKind::kNone;
  const Journal& journal = o.cluster.journal;
  if (state.role != Role::kPrimary || journal.gate == Gate::kUntilStandby) return true;
  // The role was never decided if an earlier release created the cluster, or if spec.replication was added later.
  const bool may_follow = journal.seeded || (o.cluster.starts_as_standby && journal.source_checks == 0);
  return may_follow && journal.gate == Gate::kOpen && o.cluster.source != SourceKind::kNone && !state.has_keys() &&
         state.timelines.size() <= 1;
}

void reconcile_agents(Round& r) {
  for (const Agent& agent : r.o.agents) {
    const bool keep =
        &agent == find_agent(r.o, agent.task) && needs_agent(r.o, agent.task) && !must_restart(r.o, agent);
    if (keep || agent.pod.terminating) continue;
    r.act(DeleteAgent{ref(agent.pod)}, "AgentStopped",
          agent.node_lost ? "the pod's node is not ready" : "the pod has ended, is outdated or is no longer needed",
          {rule::kCheckOwnership});
    if (r.acted()) return;
  }
  for (const Task task : {Task::kFence, Task::kReplicate, Task::kArchive}) {
    if (!needs_agent(r.o, task) || find_agent(r.o, task) != nullptr) continue;
    // An archiver would mark backups as abandoned that are ahead of the adopted volumes, before they are reported.
    if (task == Task::kArchive && !r.journal.founding_uid.empty() && store_is_unchecked(r.cluster) &&
        r.journal.store_search.attempts == 0)
      continue;
    std::string others = r.cluster.uid;  // The name must differ from that of a pod on an unreachable node.
    for (const Agent& agent : r.o.agents) others += agent.pod.uid;
    CreateAgent create{child_name(r.cluster.name, task_name(task), others), task};
    // A LimitRange may reject small requests.
    if (std::ranges::count(r.o.refusals, describe(create), &Refusal::action) != 0)
      create = {child_name(r.cluster.name, task_name(task), others + "/full size"), task, true};
    r.act(create, "AgentStarted", std::string("starting the ") + task_name(task) + " pod",
          {rule::kRecordNamesFirst, rule::kIntentBeforeEffect, rule::kAgentsStayCurrent});
    if (r.acted()) return;
  }
}

void report_agents(const Observed& o, Report& report) {
  report.replication = o.replication;
  if (hibernated(o.cluster.journal) || o.cluster.terminating) return;
  if (std::optional<Condition> condition = replication_condition(o)) report.conditions.push_back(*std::move(condition));
  if (std::optional<Condition> condition = pair_condition(o)) report.conditions.push_back(*std::move(condition));
  if (!o.cluster.archives || o.replication.is_test_data() || (follows_source(o) && !needs_agent(o, Task::kArchive)))
    return;
  report.archive = o.archive;
  report.conditions.push_back(archive_condition(o));
}

}  // namespace fairlead::plan
