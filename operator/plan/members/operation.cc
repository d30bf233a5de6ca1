// Carries out one membership change. Each step is repeated until the member list shows its effect (rules OneChangeAtATime, IntentBeforeEffect).
#include <algorithm>

#include "base/check.h"
#include "base/planted.h"
#include "operator/plan/round.h"

namespace fairlead::plan {
namespace {

template <typename Request>
void ask(Round& r, Request request, std::string reason, std::string text, std::vector<int> rules) {
  if (request.via.empty()) {
    return r.block("", "NoQuorum", "the operator cannot reach a healthy voting member", {rule::kCallsGoToVoters},
                   false);
  }
  r.act(std::move(request), std::move(reason), std::move(text), std::move(rules));
}

JournalMember& member_of(Journal& journal, const std::string& name) {
  const auto it = std::find_if(journal.members.begin(), journal.members.end(),
                               [&](const JournalMember& m) { return m.name == name; });
  CHECK(it != journal.members.end(), "a membership change must refer to a member that is listed in status.intent");
  return *it;
}

void forget_member(Round& r, const std::string& name, const std::string& reason, const std::string& text,
                   std::vector<int> rules) {
  Journal next = r.journal;
  const JournalMember gone = member_of(next, name);
  std::erase_if(next.members, [&](const JournalMember& m) { return m.name == name; });
  if (next.former.size() >= kFormerMembersMax) {
    const auto done = std::find_if(next.former.begin(), next.former.end(),
                                   [&](const FormerMember& f) { return find_member(r.o, f.name) == nullptr; });
    if (done == next.former.end()) {
      return r.block(
          "", "CleanUpNeeded",
          "the limit of " + std::to_string(next.former.size()) +
              " removed members that still have pods on unreachable nodes is reached; restore or delete those nodes",
          {rule::kOrderlyDeparture}, true);
    }
    next.former.erase(done);
  }
  const bool unused = next.operation && next.operation->member == name && next.operation->reason == "MoveFailed";
  next.former.push_back({gone.name, gone.id, false, unused});
  if (next.move.member == name) next.move = {};
  if (next.operation && next.operation->member == name) next.operation.reset();
  r.write(std::move(next), reason, text, std::move(rules));
}

// Cancels the addition of a member. This needs a new operation number, because an operation cannot undo its own
// requests.
void cancel_addition(Round& r, const std::string& reason, const std::string& text) {
  begin_operation(r, OperationKind::kRemoveMember, r.journal.operation->member, reason, text,
                  {rule::kLearnerFirst, rule::kSpecIsLatched, rule::kResizeIsReversible});
}

void promote(Round& r, const JournalMember& m, const ListedMember& listed) {
  const Endpoint* e = find_endpoint(r.o, m.name);
  if (e == nullptr || !e->answered) {
    std::string text = "the new member is not responding yet";
    if (const Pod* pod = own_pod(r.o, m); pod != nullptr && !pod->problem.empty()) text += ": " + pod->problem;
    if (const Volume* v = find_volume(r.o, volume_name(m.name)); v != nullptr && v->phase == VolumePhase::kPending)
      text += "; PersistentVolumeClaim " + v->name + " is not bound";
    return r.block(m.name, "LearnerStarting", text, {rule::kLearnerFirst}, false);
  }
  Index newest;
  for (const Endpoint& other : r.o.endpoints) newest = std::max(newest, other.applied);
  // The server applies the same threshold and would reject an earlier promotion.
  if (e->applied.value * 10 < newest.value * 9) {
    return r.block(
        m.name, "LearnerSyncing",
        "the learner is catching up: entry " + std::to_string(e->applied.value) + " of " + std::to_string(newest.value),
        {rule::kLearnerFirst}, false);
  }
  const JournalMember* replaced = find_journal_member(r.journal, r.journal.operation->replaces);
  if (const std::string name = next_to_replace(r); !name.empty() && r.journal.operation->replaces.empty()) {
    Journal next = r.journal;
    next.operation->replaces = name;
    const Failure failure = failure_of(r.o, member_of(next, name));
    return r.write(std::move(next), failure.reason, "replacing " + name + " with " + m.name + ": " + failure.text,
                   {rule::kOneChangeAtATime, rule::kIntentBeforeEffect});
  }
  const bool replaces = replaced != nullptr && find_listed(r.o, replaced->name, replaced->id) != nullptr;
  ask(r, PromoteLearner{m.name, any_voter(r), listed.id, replaces ? replaced->id : MemberId()}, "MemberPromoted",
      "promoting the learner, which is in sync with the leader",
      {rule::kOneChangeAtATime, rule::kLearnerFirst, rule::kVerifyChanges});
}

// A replacement is still needed while the member that it replaces is briefly unreachable.
bool is_still_needed(const Observed& o, const JournalMember& joins) {
  const Journal& journal = o.cluster.journal;
  const bool succeeds = std::any_of(journal.members.begin(), journal.members.end(), [&](const JournalMember& m) {
    const Failure failure = failure_of(o, m);
    return m.name != joins.name && (failure.keeps_data || failure.ends_with_pod || !misfit_of(o, m).reason.empty());
  });
  return static_cast<int>(journal.members.size()) <= journal.target.replicas + (succeeds ? 1 : 0);
}

bool repair_waits(const Observed& o) {
  const std::vector<JournalMember>& members = o.cluster.journal.members;
  return !PLANTED(kOperatorRepairWaits) && std::any_of(members.begin(), members.end(), [&](const JournalMember& m) {
    const Failure failure = failure_of(o, m);
    return !failure.reason.empty() && !failure.keeps_data && !serves(o, m) && removable(o, m);
  });
}

void add_member(Round& r) {
  const Operation& op = *r.journal.operation;
  const JournalMember& m = *find_journal_member(r.journal, op.member);
  const ListedMember* listed = find_listed(r.o, m.name, m.id);
  if (listed != nullptr && !listed->learner) {
    Journal next = r.journal;
    member_of(next, m.name).id = listed->id;
    member_of(next, m.name).started = true;
    next.operation.reset();
    // The cluster may be removing that one already, so no other member may be chosen.
    if (const JournalMember* replaced = find_journal_member(r.journal, op.replaces)) {
      const std::string reason = failure_of(r.o, *replaced).reason;
      ++next.operations;
      next.operation =
          Operation{OperationKind::kRemoveMember, op.replaces, reason.empty() ? "Replacing" : reason, 0, ""};
    }
    return r.write(std::move(next), "MemberAdded", m.name + " is a voter",
                   {rule::kOneChangeAtATime, rule::kVerifyChanges, rule::kIntentBeforeEffect});
  }
  if (op.replaces.empty() && !is_still_needed(r.o, m) && !PLANTED(kOperatorNoWayBack)) {
    return cancel_addition(
        r, "ScaledDown",
        "the new member is no longer needed: spec.replicas is " + std::to_string(r.journal.target.replicas));
  }
  if (const Failure f = failure_of(r.o, m); !f.reason.empty()) return cancel_addition(r, f.reason, f.text);
  const Endpoint* e = find_endpoint(r.o, m.name);
  if (const Failure f = misfit_of(r.o, m); !f.reason.empty() && (e == nullptr || !e->answered)) {
    return cancel_addition(r, f.reason, f.text);  // Its volume may be impossible to provision.
  }
  if (op.replaces.empty() && move_has_failed(r.o, m))
    return cancel_addition(r, "MoveFailed", "the new member found no node that spreads the members more evenly");
  if (op.replaces.empty() && (e == nullptr || !e->answered) && repair_waits(r.o))
    return cancel_addition(r, "RepairFirst",
                           "removing a failed member first, which may free resources for the new member");
  const bool late = op.deadline_ms != 0 && r.o.now_ms > op.deadline_ms && !PLANTED(kOperatorLearnerWaitsForever);
  if ((e == nullptr || !e->answered) && late) {
    return cancel_addition(r, "JoinTimedOut", "the new member did not start in time; retrying with another one");
  }
  if (!m.bound()) return;  // reconcile_members() makes its objects
  if (listed == nullptr && m.id)
    return cancel_addition(r, "LearnerRemoved", "the new member was removed outside of the operator");
  if (listed == nullptr) {
    return ask(r, AddLearner{m.name, any_voter(r)}, "LearnerAdded", "adding the member as a learner",
               {rule::kOneChangeAtATime, rule::kLearnerFirst, rule::kCallsGoToVoters});
  }
  if (!m.id) {
    Journal next = r.journal;
    member_of(next, m.name).id = listed->id;
    return r.write(std::move(next), "LearnerListed", m.name + " is now in the member list",
                   {rule::kIdentityById, rule::kVerifyChanges, rule::kIntentBeforeEffect});
  }
  promote(r, m, *listed);
}

void remove_member(Round& r) {
  const Operation& op = *r.journal.operation;
  const JournalMember& m = *find_journal_member(r.journal, op.member);
  const ListedMember* listed = find_listed(r.o, m.name, m.id);
  if (listed == nullptr || PLANTED(kOperatorBelievesRemoval)) {
    return forget_member(r, m.name, "MemberRemoved", m.name + " was removed from the cluster",
                         {rule::kOneChangeAtATime, rule::kVerifyChanges, rule::kIntentBeforeEffect});
  }
  if (!listed->learner && !removable(r.o, m)) {
    repair(r);  // Removing a member that has failed in the meantime may restore the quorum.
    if (r.acted()) return;
    return r.block(m.name, "QuorumAtRisk",
                   "the member will be removed when the remaining members have a healthy quorum",
                   {rule::kQuorumBeforeRemoval}, false);
  }
  if (leader_name(r.o) == m.name && serves(r.o, m) && !PLANTED(kOperatorLeaderNotMoved)) {
    if (const JournalMember* next = next_leader(r.o, m.name); next != nullptr) {
      return ask(r, MoveLeader{next->name, m.name, next->id}, "LeaderMoved",
                 "transferring leadership before removing " + m.name, {rule::kRepairFirst});
    }
  }
  const MemberId id = PLANTED(kOperatorLastOfList) ? r.o.member_list.members.back().id : listed->id;
  ask(r, RemoveMember{m.name, any_voter(r, m.name), id}, "MemberLeaves", op.reason,
      {rule::kOneChangeAtATime, rule::kQuorumBeforeRemoval, rule::kOrderlyDeparture, rule::kCallsGoToVoters});
}

}  // namespace

// Prefers the leader, which saves a network hop.
std::string any_voter(const Round& r, const std::string& except) {
  if (PLANTED(kOperatorAsksAnybody)) return r.journal.members.back().name;
  const std::string leader = leader_name(r.o);
  for (const JournalMember& m : r.journal.members) {
    if (m.name == leader && m.name != except && serves(r.o, m)) return m.name;
  }
  for (const JournalMember& m : r.journal.members) {
    if (m.name != except && serves(r.o, m)) return m.name;
  }
  return "";
}

void begin_operation(Round& r, OperationKind kind, const std::string& member, const std::string& reason,
                     const std::string& text, std::vector<int> rules) {
  Journal next = r.journal;
  ++next.operations;
  next.operation = Operation{kind, member, reason, 0, ""};
  if (kind == OperationKind::kAddMember) {
    next.operation->deadline_ms = r.o.now_ms + kJoinTimeoutMs;
    JournalMember& m = next.members.emplace_back();
    m.name = member;
    m.joined = true;
    m.served = proven_spec(r.journal);
  } else if (r.journal.operation && r.journal.operation->member == member) {
    next.move.member.clear();  // The move's new member is abandoned.
  }
  r.write(std::move(next), reason, text, std::move(rules));
}

void continue_operation(Round& r) {
  switch (r.journal.operation->kind) {
    case OperationKind::kAddMember:
      return add_member(r);
    case OperationKind::kRemoveMember:
      return remove_member(r);
    case OperationKind::kRecoverQuorum:
      return end_recovery(r);
    case OperationKind::kRestore:
      return end_restore(r);
    case OperationKind::kReseed:
      return end_reseed(r);
  }
}

bool members_unexpected(Round& r) {
  if (!r.o.member_list.answered) {
    r.block("", "NoQuorum", "membership changes are blocked until a quorum confirms the member list",
            {rule::kOneChangeAtATime, rule::kQuorumBeforeRemoval, rule::kNoSilentRecovery}, false);
    return true;
  }
  if (r.o.write_probe.fence > r.journal.operations && !PLANTED(kOperatorFenceIgnored)) {
    r.block("", "JournalOutdated",
            "the cluster has applied the operator's membership change number " + std::to_string(r.o.write_probe.fence) +
                ", but the operator's record (status.intent) ends at " + std::to_string(r.journal.operations) +
                ": Kubernetes was restored to an older state; membership changes are blocked",
            {rule::kLiveReads, rule::kIntentBeforeEffect, rule::kFencing}, true);
    return true;
  }
  const auto is_member = [&](const ListedMember& l) {
    return std::any_of(r.journal.members.begin(), r.journal.members.end(),
                       [&](const JournalMember& m) { return is_listed_as(r.o, l, m.name, m.id); });
  };
  for (const ListedMember& l : r.o.member_list.members) {
    if (is_member(l)) continue;
    // The request of a canceled addition may have been applied late.
    for (const FormerMember& f : r.journal.former) {
      if (!is_listed_as(r.o, l, f.name, f.id)) continue;
      ask(r, RemoveMember{f.name, any_voter(r), l.id}, "MemberLeaves",
          "removing a member that joined late, after the operator had canceled adding it",
          {rule::kLearnerFirst, rule::kVerifyChanges, rule::kIntentBeforeEffect});
      return true;
    }
    r.block("", "MembershipUnexpected",
            "the cluster has a member that the operator did not add: " +
                (l.name.empty() ? (l.peer_urls.empty() ? "(unnamed)" : l.peer_urls[0]) : l.name) +
                "; remove it with fairleadctl, and scale with spec.replicas",
            {rule::kIdentityById, rule::kVerifyChanges, rule::kLiveReads}, true);
    return true;
  }
  for (const JournalMember& m : r.journal.members) {
    const bool under_way =
        r.journal.operation && (r.journal.operation->member == m.name || r.journal.operation->replaces == m.name);
    if (under_way || find_listed(r.o, m.name, m.id) != nullptr) continue;
    forget_member(r, m.name, "MemberRemoved", m.name + " was removed outside of the operator",
                  {rule::kIdentityById, rule::kVerifyChanges, rule::kLiveReads});
    return true;
  }
  return false;
}

}  // namespace fairlead::plan
