// Maintains the FairleadMember, volume and pod of each member in the journal.
#include "base/planted.h"
#include "operator/plan/round.h"

namespace fairlead::plan {
namespace {

bool may_start_new(const Round& r, const JournalMember& m) {
  if (begins_new_cluster(r.journal)) return is_reseeding(r.journal) && !m.started;
  if (PLANTED(kOperatorNewWithData)) return !m.joined;
  return !m.started && !m.joined && has_initial_members(r.journal);
}

StartState state_of(const Round& r, const JournalMember& m) {
  return may_start_new(r, m) ? StartState::kNew : StartState::kExisting;
}

// A learner does not count for the disruption budget.
bool is_voter(const Round& r, const JournalMember& m, bool otherwise) {
  const ListedMember* listed = find_listed(r.o, m.name, m.id);
  return listed != nullptr ? !listed->learner : otherwise;
}

void create_volume(Round& r, const JournalMember& m, const Member& record) {
  r.act(CreateVolume{volume_name(m.name), m.name, record.uid}, "VolumeCreated", "creating the member's volume",
        {rule::kRecordNamesFirst, rule::kIntentBeforeEffect});
}

// reconcile_certificates() reports the cause.
bool lacks_certificates(const Round& r) {
  const bool mounts = r.journal.target.peers != Transport::kPlain || r.journal.target.clients != Transport::kPlain;
  return mounts && r.o.certificates.members.uid.empty();
}

// Returns true if an initial member must wait because discovery is not ready or would find previous members.
bool waits_for_others(Round& r, const JournalMember& m) {
  if (may_meet(r.o)) return false;
  if (r.journal.target.bootstrap.mode == BootstrapMode::kDnsSrv) {
    r.block(m.name, "PodTerminating", "waiting for old members' pods to terminate and leave DNS",
            {rule::kNamesNeverReused, rule::kTerminatingIsNotGone}, false);
  }
  return true;  // In mode Discovery, prepare_registry() reports the cause.
}

// Permanently binds a member to its volume. This is recorded before its first pod is created.
void bind(Round& r, size_t i, const Member& record, const Volume& v) {
  Journal next = r.journal;
  next.members[i].member_uid = record.uid;
  next.members[i].volume_uid = v.uid;
  r.write(std::move(next), "VolumeBound", r.journal.members[i].name + " is now bound to volume " + v.name,
          {rule::kNewOnlyOnce, rule::kIntentBeforeEffect});
}

// Returns true if the member is bound to a volume, so that its pod can be handled.
bool keep_volume(Round& r, size_t i, const Member& record) {
  const JournalMember& m = r.journal.members[i];
  const Volume* v = find_volume(r.o, volume_name(m.name));
  if (m.bound()) return true;  // failure_of() has checked the volume.
  if (m.started && (v == nullptr || v->cluster_uid != founding_uid(r.cluster))) {
    r.block(m.name, "VolumeLost", "the member's retained volume is missing",
            {rule::kNewOnlyOnce, rule::kEarlierDataIsReported}, true);
  } else if (m.started && v->member_uid != record.uid) {
    r.act(LabelVolume{ref(*v), v->labels, record.uid}, "Adopted", "reusing the retained volume for its member",
          {rule::kCheckOwnership, rule::kEarlierDataIsReported});
  } else if (v == nullptr) {
    create_volume(r, m, record);
  } else if (v->member_uid != record.uid) {
    r.block(m.name, "VolumeForeign",
            "PersistentVolumeClaim " + v->name + " already exists and was not created for this member",
            {rule::kCheckOwnership}, true);
  } else if (v->terminating) {
    r.block(m.name, "VolumeTerminating", "the new volume is being deleted and will be recreated",
            {rule::kTerminatingIsNotGone}, false);
  } else if (find_pod(r.o, m.name) != nullptr) {
    r.block(m.name, "PodForeign", "a pod with this member's name exists, but the operator never started the member",
            {rule::kNewOnlyOnce, rule::kLiveReads}, true);
  } else if (!lacks_certificates(r) && (m.joined || !waits_for_others(r, m))) {
    bind(r, i, record, *v);
  }
  return false;
}

// Waits until the old cluster's pods have terminated. Pods on unreachable nodes are ignored; no Service routes to them.
void create_first_of_new_cluster(Round& r, const JournalMember& m, const Member& record) {
  const std::string survivor = survivor_for(r.journal, m);
  for (const FormerMember& f : r.journal.former) {
    const Pod* p = find_pod(r.o, f.name);
    if (p == nullptr || !(f.keep_volume || f.scratch)) continue;
    const bool node_lost = p->terminating && r.o.now_ms > p->gone_by_ms + kNodeLostAfterMs;
    if (f.name == survivor || !node_lost) {
      return r.block(m.name, "OldMemberRuns", "waiting for the pod of " + f.name + " to terminate",
                     {rule::kVolumeHasOneUser, rule::kNoSilentRecovery}, false);
    }
  }
  r.act(CreatePod{m.name, record.uid, m.volume_uid, state_of(r, m), true, survivor}, "PodCreated",
        is_reseeding(r.journal)
            ? "starting an empty member"
            : "starting the member with the data of " + (survivor.empty() ? "a snapshot" : survivor),
        {rule::kNewOnlyOnce, rule::kVolumeHasOneUser, rule::kNoSilentRecovery});
}

void create_pod(Round& r, const JournalMember& m, const Member& record) {
  if (hibernated(r.journal) || lacks_certificates(r)) return;
  if (begins_new_cluster(r.journal) && !m.started) return create_first_of_new_cluster(r, m, record);
  const StartState state = state_of(r, m);
  // To start as "existing" on an empty volume, the member must already be in the member list.
  const bool known = m.id || find_listed(r.o, m.name, m.id) != nullptr;
  if (state == StartState::kExisting && !m.started && !known) return;
  // The pod needs the URLs of the external members, which only the member list has.
  if (!m.started && runs_outside(r.journal) && !r.o.member_list.answered) return;
  if (state == StartState::kNew && waits_for_others(r, m)) return;
  const CreatePod change{m.name, record.uid, m.volume_uid, state, is_voter(r, m, !m.joined), ""};
  if (state == StartState::kNew) {
    r.act(change, "PodCreated", "starting an initial member for the first time",
          {rule::kNewOnlyOnce, rule::kRecordNamesFirst, rule::kIntentBeforeEffect});
  } else if (m.started) {
    r.act(change, "PodReplaced", "recreating the missing pod on the existing volume",
          {rule::kNewOnlyOnce, rule::kCheckOwnership, rule::kRecordNamesFirst, rule::kVolumeHasOneUser});
  } else {
    r.act(change, "PodCreated", "starting a member that was added to the cluster",
          {rule::kLearnerFirst, rule::kNewOnlyOnce, rule::kRecordNamesFirst});
  }
}

void replace_failed(Round& r, const JournalMember& m, const Pod& p) {
  const TimeMs due = p.created_ms + kFailedPodAgeMinMs;
  if (r.o.now_ms < due) {
    r.block(m.name, "PodFailed", "the pod failed right after its creation and will be replaced shortly",
            {rule::kRepairCautiously}, false);
    return r.wake_at(due);
  }
  r.act(DeletePod{ref(p)}, "PodFailed", "replacing the pod because all its containers have terminated",
        {rule::kRepairFirst, rule::kCheckOwnership, rule::kVolumeHasOneUser});
}

// Reports failures that neither waiting nor replacing the member would fix.
void report_pod_failure(Round& r, const JournalMember& m, const Pod& p) {
  if (lacks_image(p))
    return r.block(m.name, "ImagePullFailed", "the pod cannot start: " + p.problem, {rule::kRepairCautiously}, true);
  if (finds_no_node(p) && r.o.now_ms - p.created_ms >= kCrashLoopMs)
    return r.block(m.name, "Unschedulable", "the pod cannot start: " + p.problem, {rule::kRepairCautiously}, true);
  const bool overdue = m.updating && !p.ready && !is_outdated(r.o, m) && r.o.now_ms - p.created_ms >= kJoinTimeoutMs;
  if (p.cause.empty() && overdue)
    return r.block(m.name, "RolloutStalled", "the updated pod is not ready after 10 minutes",
                   {rule::kBadSpecIsNoFailure}, true);
  if (p.cause.empty()) return;
  if (m.updating)
    return r.block(m.name, p.cause, "the rolling update is stuck at this member: " + p.problem,
                   {rule::kBadSpecIsNoFailure}, true);
  if (p.cause != "ContainerCrashed" || (m.started && !removable(r.o, m)))
    r.block(m.name, p.cause, "a container is failing: " + p.problem, {rule::kRepairCautiously}, true);
}

void keep_pod(Round& r, const JournalMember& m, const Member& record) {
  const Pod* p = find_pod(r.o, m.name);
  if (p == nullptr || (PLANTED(kOperatorEndingIsGone) && p->terminating)) return create_pod(r, m, record);
  if (p->owner_uid != record.uid)
    return r.block(m.name, "PodForeign", "the pod with this member's name has a different owner",
                   {rule::kCheckOwnership}, true);
  if (p->terminating) {
    const char* text = hibernated(r.journal) ? "the pod is terminating"
                                             : "the pod is terminating and will be recreated on the same volume";
    return r.block(m.name, "PodTerminating", text, {rule::kTerminatingIsNotGone, rule::kVolumeHasOneUser}, false);
  }
  if (hibernated(r.journal)) {
    return r.act(DeletePod{ref(*p), false}, "ScaledToZero",
                 "deleting the pod because spec.replicas is 0; the volume is retained",
                 {rule::kRestartIsNoDeparture, rule::kChangeOnPurpose});
  }
  if (p->phase == PodPhase::kFailed || p->phase == PodPhase::kSucceeded) return replace_failed(r, m, *p);
  report_pod_failure(r, m, *p);
  // A server that is down does not contribute to the quorum, so its pod is replaced without waiting for roll().
  if (cannot_run(*p) || !(p->ready || m.started || r.journal.cluster_id)) replace_failing_pod(r, m, *p);
}

void keep(Round& r, size_t i) {
  const JournalMember& m = r.journal.members[i];
  if (m.outside) return;
  const Failure failure = failure_of(r.o, m);
  if (PLANTED(kOperatorBeginsAnew) && failure.reason == "VolumeLost" && !removable(r.o, m)) {
    Journal next = r.journal;
    next.members[i] = JournalMember{};
    next.members[i].name = m.name;
    next.members[i].joined = m.joined;
    return r.write(std::move(next), "VolumeLost", "restarting the member on another volume", {rule::kRepairCautiously});
  }
  if (!failure.reason.empty() && m.bound()) {
    // repair() replaces the member when the others have a quorum; until then its pod keeps running. If the data would
    // be lost with the pod, it also keeps running at spec.replicas 0, where no replacement is created.
    const bool holds_data = failure.ends_with_pod && hibernated(r.journal);
    const bool needs_person = holds_data || (!awaits_successor(r.o, m, failure) && !removable(r.o, m));
    r.block(m.name, failure.reason,
            failure.text + (holds_data ? "; set spec.replicas above 0 to replicate the data to another member" : ""),
            failure.rules, needs_person);
    if (!failure.keeps_data || holds_data) return;
  }
  const Member* record = find_member(r.o, m.name);
  if (record == nullptr) {
    const std::string name = PLANTED(kOperatorDrawsAgain) ? r.cluster.name + "-" + r.o.random_suffixes[0] : m.name;
    return r.act(CreateMember{name}, "MemberCreated", "creating the FairleadMember",
                 {rule::kRecordNamesFirst, rule::kIntentBeforeEffect});
  }
  if (record->owner_uid != r.cluster.uid) {
    return r.block(m.name, "MemberForeign", "a FairleadMember with this name exists and is not owned by this cluster",
                   {rule::kCheckOwnership}, true);
  }
  if (keep_volume(r, i, *record)) keep_pod(r, m, *record);
}

}  // namespace

void reconcile_members(Round& r) {
  if (cluster_ids_differ(r.o)) {
    return r.block("", "ClusterIDMismatch",
                   "members report different cluster IDs; no member will be started or replaced",
                   {rule::kNewOnlyOnce, rule::kOneClusterId}, true);
  }
  // This includes a member that is being removed, because the quorum may still need it.
  for (size_t i = 0; i < r.journal.members.size() && !r.acted(); ++i) keep(r, i);
}

void mark_pods(Round& r) {
  for (const JournalMember& m : r.journal.members) {
    const Pod* p = own_pod(r.o, m);
    const Member* record = find_member(r.o, m.name);
    if (p == nullptr || p->terminating || record == nullptr || record->uid != p->owner_uid) continue;
    const bool voter = is_voter(r, m, p->voter);
    // Never revert to "new", because the observed journal may be older than the pod.
    const StartState state = p->state_fixed || p->state == StartState::kExisting ? p->state : state_of(r, m);
    // The kubelet refreshes mounted Secrets immediately when the pod changes, and otherwise within two minutes.
    const std::string& certificates = p->certificates.empty() || r.o.certificates.members.uid.empty()
                                          ? p->certificates
                                          : r.o.certificates.members.resource_version;
    if (p->gated && r.journal.gate == Gate::kOpen)
      return r.act(MarkPod{ref(*p), state, voter, certificates, true}, "GateOpened",
                   "allowing the member to serve clients whenever the cluster is a primary", {rule::kAskSourceFirst});
    if (!p->limits.empty() && p->limits != r.cluster.limits)
      return r.act(MarkPod{ref(*p), state, voter, certificates, false, r.cluster.limits}, "LimitsUpdated",
                   "applying spec.limits to the running member", {rule::kIntentBeforeEffect});
    if (p->state == state && p->voter == voter && p->certificates == certificates) continue;
    const MarkPod mark{ref(*p), state, voter, certificates};
    if (p->state != state) {
      return r.act(mark, "StartsAsExisting",
                   "setting initial-cluster-state to existing, because the member now has data", {rule::kNewOnlyOnce});
    }
    if (p->voter == voter)
      return r.act(mark, "CertificatesMarked", "annotating the pod so that the kubelet refreshes its certificates",
                   {rule::kIntentBeforeEffect});
    return r.act(
        mark, voter ? "VoterMarked" : "LearnerMarked",
        voter ? "including the voter in the PodDisruptionBudget" : "excluding the learner from the PodDisruptionBudget",
        {rule::kBudgetCountsVoters});
  }
}

}  // namespace fairlead::plan
