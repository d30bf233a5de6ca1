// Recovers from permanent quorum loss by starting a new cluster from one member's data. This happens only if a user
// requests it and accepts data loss, and the old members cannot regain a quorum (rule NoSilentRecovery).
#include <tuple>

#include "operator/plan/round.h"

namespace fairlead::plan {
namespace {

constexpr std::string_view kReady = "RecoveryPlanned";

// Returns true if the member's volume is still readable after its pod has terminated.
bool is_usable(const Failure& failure) {
  return failure.reason.empty() || (failure.keeps_data && !failure.ends_with_pod);
}

// Returns true unless Kubernetes or the server reports that the member's data is lost.
bool has_data(const Observed& o, const JournalMember& m) {
  const Pod* pod = own_pod(o, m);
  const Endpoint* e = find_endpoint(o, m.name);
  if (m.outside) return e != nullptr && e->answered;
  return is_usable(failure_of(o, m)) || (pod != nullptr && pod->ready);
}

// Returns true for a non-voting member that was being added when the quorum was lost.
bool only_joins(const Observed& o, const JournalMember& m) {
  const std::optional<Operation>& op = o.cluster.journal.operation;
  const Endpoint* e = find_endpoint(o, m.name);
  const bool learner = e != nullptr && e->answered && e->learner;
  return op && op->kind == OperationKind::kAddMember && op->member == m.name && (!m.started || learner);
}

// Returns the names of the members that could regain a quorum, or an empty string if they are too few.
std::string may_return(const Observed& o) {
  std::string names;
  int voters = 0, count = 0;
  for (const JournalMember& m : o.cluster.journal.members) {
    if (only_joins(o, m)) continue;
    ++voters;
    if (has_data(o, m)) names += (count++ == 0 ? "" : ", ") + m.name;
  }
  return count >= quorum(voters) ? names : "";
}

// Returns why this member's data cannot be used, or an empty string.
std::string unusable(const Observed& o, const std::string& name) {
  const Volume* v = find_volume(o, volume_name(name));
  if (v == nullptr || v->cluster_uid != founding_uid(o.cluster)) return "found no volume for member " + name;
  if (const JournalMember* m = find_journal_member(o.cluster.journal, name)) {
    const Failure failure = failure_of(o, *m);
    if (only_joins(o, *m)) return "the member had not finished joining";
    return is_usable(failure) ? "" : failure.text;
  }
  if (v->terminating || v->phase == VolumePhase::kLost) return "the member's volume is lost";
  return find_member(o, name) == nullptr ? "" : "the member is still being removed";
}

// Returns a responding member with a newer log, if any. Unreachable members cannot be compared.
std::string newer_than(const Observed& o, const std::string& name) {
  const auto place = [](const Endpoint& e) { return std::tie(e.term, e.applied); };
  const Endpoint* best = find_endpoint(o, name);
  if (best == nullptr || !best->answered) return "";
  for (const Endpoint& e : o.endpoints) {
    const JournalMember* m = find_journal_member(o.cluster.journal, e.name);
    if (m != nullptr && e.answered && !e.learner && has_data(o, *m) && place(*best) < place(e)) best = &e;
  }
  return best->name == name ? "" : best->name;
}

}  // namespace

bool begins_new_cluster(const Journal& journal) {
  const std::optional<Operation>& op = journal.operation;
  return op &&
         (op->kind == OperationKind::kRecoverQuorum || op->kind == OperationKind::kRestore || is_reseeding(journal));
}

void add_former_member(Journal& journal, FormerMember member) {
  journal.former.push_back(std::move(member));
  if (journal.former.size() > kFormerMembersMax) journal.former.erase(journal.former.begin());
}

void begin_new_cluster(Journal& journal, const JournalMember& first, std::string token) {
  ++journal.operations;
  // A new token gives a new cluster ID, so returning members of the old cluster are rejected.
  journal.token = std::move(token);
  journal.cluster_id = ClusterId();
  for (FormerMember& f : journal.former) f.id = MemberId();  // The IDs belong to the old cluster.
  for (const JournalMember& m : journal.members) add_former_member(journal, {m.name, MemberId(), true});
  journal.members = {first};
  journal.move = {};
  journal.previous_image.clear();
}

std::string survivor_for(const Journal& journal, const JournalMember& m) {
  const std::optional<Operation>& op = journal.operation;
  return op && op->kind == OperationKind::kRecoverQuorum && op->member == m.name && !m.started ? op->survivor : "";
}

RequestReport report_recovery(const Observed& o, const Request& q) {
  const Journal& journal = o.cluster.journal;
  const auto make_result = [&q](Progress progress, std::string_view reason, std::string text) {
    return RequestReport{q.name, progress, std::string(reason), std::move(text)};
  };
  if (const std::optional<Operation>& op = journal.operation; op && op->kind == OperationKind::kRecoverQuorum) {
    const std::string text = "new member " + op->member + " takes over the data of surviving member " + op->survivor;
    if (op->survivor != q.member)
      return make_result(Progress::kWaiting, "OtherRecovery", "another recovery is in progress: " + text);
    if (!journal.cluster_id)
      return make_result(Progress::kWaiting, "Recovering",
                         op->member + " is starting with the data of " + op->survivor);
    return make_result(Progress::kDone, "QuorumRecovered", text + "; writes that only other members had are lost");
  }
  if (hibernated(journal))
    return make_result(Progress::kFailed, "ScaledToZero", "spec.replicas is 0: start the members first");
  if (o.member_list.answered) {
    return make_result(Progress::kFailed, "QuorumAnswers", "the members have a quorum: there is nothing to recover");
  }
  if (const std::string names = may_return(o); !names.empty()) {
    const bool late = o.now_ms - q.created_ms > kRequestPatienceMs;
    return make_result(
        late ? Progress::kFailed : Progress::kWaiting, "MembersMayReturn",
        "the data of " + names +
            " still exists, which is enough for a quorum: bring these members back. If a member's data is "
            "permanently lost, delete its PersistentVolumeClaim");
  }
  if (const std::string why = unusable(o, q.member); !why.empty()) {
    return make_result(Progress::kFailed, "NoData", "cannot recover from " + q.member + ": " + why);
  }
  if (const std::string newer = newer_than(o, q.member); !newer.empty()) {
    return make_result(Progress::kFailed, "NewerDataElsewhere", newer + " has newer data than " + q.member);
  }
  return make_result(Progress::kWaiting, kReady, "starting a new cluster with the data of " + q.member);
}

void recover_quorum(Round& r) {
  for (const Request& q : r.o.requests) {
    if (q.kind != RequestKind::kRecoverQuorum || q.finished_ms != 0 || q.terminating) continue;
    if (report_recovery(r.o, q).reason != kReady) continue;
    const std::vector<std::string> names = unused_member_names(r, 1);
    if (names.empty()) return;
    Journal next = r.journal;
    JournalMember first;
    first.name = names[0];
    begin_new_cluster(next, first,
                      r.cluster.name + "-" + founding_uid(r.cluster) + "-" + std::to_string(next.operations + 1));
    next.operation = Operation{OperationKind::kRecoverQuorum, names[0], "QuorumLost", 0, q.member};
    next.revision += kRecoveryBump;
    close_gate_for_own_data(r.o, next);
    return r.write(
        std::move(next), "QuorumRecovery",
        "FairleadOperation " + q.name + " accepts data loss; starting a new cluster with the data of " + q.member,
        {rule::kNamesNeverReused, rule::kIntentBeforeEffect, rule::kNoSilentRecovery});
  }
}

// Ends the operation after the FairleadOperation's status has been updated.
void end_recovery(Round& r) {
  const std::string& survivor = r.journal.operation->survivor;
  for (const Request& q : r.o.requests) {
    if (q.kind == RequestKind::kRecoverQuorum && q.member == survivor && q.finished_ms == 0 && !q.terminating) return;
  }
  Journal next = r.journal;
  next.operation.reset();
  r.write(std::move(next), "QuorumRecovered", "the new cluster is serving; adding the remaining members",
          {rule::kOneChangeAtATime, rule::kNoSilentRecovery});
}

}  // namespace fairlead::plan
