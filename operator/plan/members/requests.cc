// Handles FairleadOperations. An operation is complete when its effect is observed, so no state has to survive an
// operator restart.
#include <algorithm>

#include "operator/plan/round.h"

namespace fairlead::plan {
namespace {

bool is_leaving(const Observed& o, const std::string& member) {
  const std::optional<Operation>& op = o.cluster.journal.operation;
  return op && op->kind == OperationKind::kRemoveMember && op->member == member;
}

RequestReport report_move(const Observed& o, const Request& q, const JournalMember& m) {
  if (leader_name(o) == m.name) return {q.name, Progress::kDone, "LeaderMoved", m.name + " is the leader"};
  if (o.now_ms - q.created_ms > kRequestPatienceMs) {
    return {q.name, Progress::kFailed, "TimedOut", m.name + " did not become the leader within 10 minutes"};
  }
  if (is_leaving(o, m.name))
    return {q.name, Progress::kWaiting, "MemberLeaves", m.name + " is being removed from the cluster"};
  if (!serves(o, m) || !m.id)
    return {q.name, Progress::kWaiting, "MemberNotReady", m.name + " cannot become the leader until it is healthy"};
  return {q.name, Progress::kWaiting, "LeaderMoving",
          "transferring leadership from " + leader_name(o) + " to " + m.name};
}

RequestReport report_rotation(const Observed& o, const Request& q) {
  const Certificates& c = o.certificates;
  if (!c.generates_ca || o.cluster.spec.peers == Transport::kPlain) {
    return {q.name, Progress::kFailed, "NoOwnAuthority",
            "spec.tls.mode is not Auto: replace the certificate at its source, and the members will reload it"};
  }
  if (c.requested_by != q.uid)
    return {q.name, Progress::kWaiting, "RotationPending", "waiting for a new CA to be generated"};
  if (c.due_ms == 0 || c.members.uid.empty()) {
    return {q.name, Progress::kWaiting, "AuthorityTrusted",
            "distributing the new CA to members and clients; its certificates will be used after spec.tls.overlap"};
  }
  if (c.trusted.size() > c.authorities.size()) {
    return {q.name, Progress::kWaiting, "CertificatesRenewed",
            "certificates from the new CA are in use; the old CA will be removed after spec.tls.overlap"};
  }
  return {q.name, Progress::kDone, "CertificatesRotated", "only the new CA is trusted"};
}

}  // namespace

const Request* pending_rotation(const Observed& o) {
  for (const Request& q : o.requests) {
    if (q.kind == RequestKind::kRotateCertificates && q.finished_ms == 0 && !q.terminating) return &q;
  }
  return nullptr;
}

bool replacement_requested(const Observed& o, const std::string& member) {
  return std::any_of(o.requests.begin(), o.requests.end(), [&](const Request& q) {
    return q.kind == RequestKind::kReplaceMember && q.member == member && q.finished_ms == 0 && !q.terminating;
  });
}

RequestReport report_request(const Observed& o, const Request& q) {
  const Journal& journal = o.cluster.journal;
  if (q.changes_role()) return report_role_change(o, q);
  if (q.kind == RequestKind::kListBackups) return report_listing(o, q);
  if (q.kind == RequestKind::kReseed) return report_reseed(o, q);
  if (q.kind == RequestKind::kRecoverQuorum) return report_recovery(o, q);
  if (q.kind == RequestKind::kRotateCertificates) return report_rotation(o, q);
  if (!journal.cluster_id) return {q.name, Progress::kWaiting, "Bootstrapping", "the cluster is not formed yet"};
  if (const JournalMember* m = find_journal_member(journal, q.member)) {
    if (q.kind == RequestKind::kMoveLeader) return report_move(o, q, *m);
    return {q.name, Progress::kWaiting, "Replacing", "adding a new member before removing " + q.member};
  }
  const bool left = std::any_of(journal.former.begin(), journal.former.end(),
                                [&](const FormerMember& f) { return f.name == q.member; });
  if (left && q.kind == RequestKind::kReplaceMember) {
    return {q.name, Progress::kDone, "MemberReplaced", q.member + " has left the cluster"};
  }
  std::string members;
  for (const JournalMember& m : journal.members) members += (members.empty() ? "" : ", ") + m.name;
  return {q.name, Progress::kFailed, "NoSuchMember",
          "member " + q.member + " not found; current members: " + (members.empty() ? "none" : members)};
}

void move_leader(Round& r) {
  for (const Request& q : r.o.requests) {
    if (q.kind != RequestKind::kMoveLeader || q.finished_ms != 0 || q.terminating) continue;
    const JournalMember* leader = find_journal_member(r.journal, leader_name(r.o));
    if (report_request(r.o, q).reason != "LeaderMoving" || leader == nullptr || !serves(r.o, *leader)) continue;
    const JournalMember& m = *find_journal_member(r.journal, q.member);
    return r.act(MoveLeader{m.name, leader->name, m.id}, "LeaderMoved",
                 "leadership transfer requested by FairleadOperation " + q.name,
                 {rule::kRepairFirst, rule::kCallsGoToVoters});
  }
}

void delete_old_requests(Round& r) {
  for (const Request& q : r.o.requests) {
    if (q.finished_ms == 0 || q.terminating) continue;
    // It would run again if a GitOps tool recreated it before its timeline has ended.
    const std::vector<uint64_t>& timelines = r.o.replication.timelines;
    if (q.changes_role() && timelines.end() - std::ranges::find(timelines, q.timeline) < 2) continue;
    // The end of a drill returns the cluster to the timeline that the operation names.
    if (q.kind == RequestKind::kDrill && (r.o.replication.is_test_data() || r.journal.gate != Gate::kOpen)) continue;
    if (q.kind == RequestKind::kReseed &&
        (q.cluster_id == r.journal.cluster_id.value || q.uid == r.journal.reseeded_by))
      continue;
    const TimeMs until = q.finished_ms + q.kept_ms;
    if (r.o.now_ms < until) {
      r.wake_at(until);
      continue;
    }
    return r.act(DeleteRequest{ref(q)}, "OperationExpired", "spec.ttlSecondsAfterFinished has passed",
                 {rule::kCheckOwnership});
  }
}

}  // namespace fairlead::plan
