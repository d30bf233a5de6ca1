// Selects the spec for each member's pod during a rollout. A member keeps its last working spec until the rollout
// reaches it, so a bad spec breaks at most one member (rules 42 to 44). roll.cc decides the order.
#include <algorithm>
#include <utility>

#include "base/planted.h"
#include "operator/plan/round.h"

namespace fairlead::plan {
namespace {

PodSpec pod_spec_of(const Target& t) {
  return {t.image, t.resources, t.auto_compaction, t.pods, t.fix_permissions, t.audit, t.has_limits};
}

void set_pod_spec(Target& target, const PodSpec& spec) {
  target.image = spec.image;
  target.resources = spec.resources;
  target.auto_compaction = spec.auto_compaction;
  target.pods = spec.pods;
  target.fix_permissions = spec.fix_permissions;
  target.audit = spec.audit;
  target.has_limits = spec.has_limits;
}

bool served_previous_image(const Journal& journal, const JournalMember& m) {
  return m.served && m.served->image == journal.previous_image;
}

void forget_previous_image_if_done(Journal& journal) {
  const auto waits = [&](const JournalMember& m) { return served_previous_image(journal, m); };
  if (journal.previous_image == journal.target.image ||
      std::none_of(journal.members.begin(), journal.members.end(), waits))
    journal.previous_image.clear();
}

// Returns true if another member is being updated and its new pod is not running yet.
bool another_tries_target(const Round& r, const JournalMember& m) {
  return std::any_of(r.journal.members.begin(), r.journal.members.end(), [&](const JournalMember& other) {
    const Pod* pod = own_pod(r.o, other);
    if (other.name == m.name || !other.updating || pod == nullptr || is_outdated(r.o, other)) return false;
    return failure_of(r.o, other).reason.empty() &&
           (pod->phase != PodPhase::kRunning || pod->terminating || cannot_run(*pod));
  });
}

bool all_members_serve(const Round& r) {
  return std::all_of(r.journal.members.begin(), r.journal.members.end(), [&](const JournalMember& m) {
    const Pod* pod = own_pod(r.o, m);
    return serves(r.o, m) && (m.outside || (pod != nullptr && !pod->terminating));
  });
}

}  // namespace

bool cannot_run(const Pod& pod) { return lacks_image(pod) || finds_no_node(pod) || !pod.cause.empty(); }

Target next_pod_target(const Journal& journal, const std::string& member) {
  Target target = target_of(journal, member);
  const JournalMember* m = find_journal_member(journal, member);
  if (m == nullptr || !m->served || m->updating || PLANTED(kOperatorSpecAtOnce)) return target;
  set_pod_spec(target, *m->served);
  if (m->placed_by) target.scheduling = *m->placed_by;
  return target;
}

std::optional<PodSpec> proven_spec(const Journal& journal) {
  std::optional<PodSpec> spec;
  for (const JournalMember& m : journal.members) {
    if (!m.started || m.outside) continue;
    if (!m.served || m.served == pod_spec_of(journal.target)) return std::nullopt;
    spec = m.served;
  }
  return spec;
}

bool is_unproven(const Observed& o, const JournalMember& m, const Pod& pod) {
  if (PLANTED(kOperatorBadSpecIsFailure)) return false;
  return m.updating || pod.template_id != template_id(next_pod_target(o.cluster.journal, m.name));
}

// The feature level rises when all members run the new image. After that the previous one may not open the data.
std::string implied_image(const Observed& o, const std::string& default_image) {
  const Journal& journal = o.cluster.journal;
  if (!journal.recorded) return default_image;
  for (const JournalMember& m : journal.members) {
    const Pod* pod = own_pod(o, m);
    const bool no_image = pod != nullptr && lacks_image(*pod);
    if (no_image && journal.operations == 0 && !any_member_started(journal)) return default_image;
    const bool alone_and_broken = journal.members.size() == 1 && pod != nullptr && cannot_run(*pod);
    if (served_previous_image(journal, m) && (!m.updating || no_image || alone_and_broken))
      return journal.previous_image;
  }
  return journal.target.image;
}

void change_pod_spec(Journal& journal, const Target& spec) {
  const PodSpec before = pod_spec_of(journal.target), after = pod_spec_of(spec);
  remember_placement(journal, spec.scheduling);
  set_pod_spec(journal.target, after);
  for (JournalMember& m : journal.members) {
    if (m.started && !m.outside && !m.served) m.served = before;
    if (m.served == after && !m.placed_by) m.served.reset();
    m.updating &= m.served.has_value();
  }
  if (journal.previous_image.empty()) journal.previous_image = before.image;
  forget_previous_image_if_done(journal);
}

void record_updated_members(Round& r) {
  Journal next = r.journal;
  for (JournalMember& m : next.members) {
    const Pod* pod = own_pod(r.o, m);
    if (!m.served || pod == nullptr || !pod->ready || pod->terminating || is_outdated(r.o, m)) continue;
    m.served.reset();
    m.updating = false;
  }
  forget_previous_image_if_done(next);
  if (!(next == r.journal))
    r.write(std::move(next), "MemberUpdated", "a member is ready with the new spec", {rule::kSpecKeptUntilTurn});
}

bool begin_member_update(Round& r, const JournalMember& m) {
  if (!r.o.pod_rejection.empty() && !PLANTED(kOperatorNoDryRun)) {
    r.block("", "ActionRefused",
            "the rolling update is blocked because a new pod would be rejected: " + r.o.pod_rejection,
            {rule::kDryRunFirst}, true);
    return false;
  }
  if (!m.served || m.updating) return true;
  Journal next = r.journal;
  for (JournalMember& one : next.members) one.updating = one.name == m.name || (one.updating && !is_outdated(r.o, one));
  r.write(std::move(next), "RollingUpdate", m.name + " will be updated next",
          {rule::kIntentBeforeEffect, rule::kSpecKeptUntilTurn});
  return false;
}

void replace_failing_pod(Round& r, const JournalMember& m, const Pod& pod) {
  if (!is_outdated(r.o, m)) return;
  // If only a sidecar fails, the server is still part of the quorum. This case cannot be left to roll(), which waits
  // for ready pods: the sidecar may fail in all of them.
  if (serves(r.o, m) && !all_members_serve(r)) return;
  // If the last working spec now fails, the new one may fix the pod.
  const bool needs_turn = pod.template_id == template_id(next_pod_target(r.journal, m.name));
  if (needs_turn && (another_tries_target(r, m) || !begin_member_update(r, m))) return;
  r.act(DeletePod{ref(pod)}, "PodCorrected", "replacing a failing pod that has an outdated spec",
        {rule::kRepairFirst, rule::kCheckOwnership, rule::kSpecIsLatched});
}

void record_env_secrets(Round& r) {
  if (r.o.env_secrets.empty() || r.o.env_secrets == r.journal.env_secrets) return;
  Journal next = r.journal;
  if (!std::exchange(next.env_secrets, r.o.env_secrets).empty()) ++next.env_secret_changes;
  r.write(std::move(next), "SecretsRecorded", "recording the Secrets that the members' variables come from",
          {rule::kChangeOnPurpose});
}

}  // namespace fairlead::plan
