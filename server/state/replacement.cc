#include "server/state/replacement.h"

#include <algorithm>

#include "base/text.h"

namespace fairlead::state {
namespace {

ReplacementStep wait_because(std::string_view reason) { return {ReplacementStep::Kind::kWait, reason, {}}; }

bool quorum_in_sync_after(MemberMap members, const MemberChange& change, const LeaderView& view) {
  std::vector<MemberId> removed;
  ChangeLog log;
  apply_change({members, removed, log}, change);
  const std::vector<MemberId> voters = configuration_of(members).voters;
  const auto in_sync =
      std::count_if(voters.begin(), voters.end(), [&](MemberId id) { return id == view.self || view.in_sync(id); });
  return static_cast<size_t>(in_sync) > voters.size() / 2;
}

}  // namespace

MemberId find_successor(const MemberMap& members, const std::vector<MemberId>& removed, const ChangeLog& log,
                        const MemberChange& change) {
  const bool has_left = std::binary_search(removed.begin(), removed.end(), change.replaces);
  for (const auto& [id, member] : members) {
    const bool named = change.kind == ChangeKind::kAdd ? member.peer_urls == change.peer_urls : id == change.id;
    if (named && (log.replacement == Replacement{change.replaces, id} || (has_left && !member.is_learner))) return id;
  }
  return {};
}

Status check_replacement(const MemberMap& members, const ChangeLog& log, const MemberChange& change,
                         const Connections& connections) {
  if (log.replacement) {
    const std::string successor = hex(log.replacement->successor.value);
    return failed_precondition("fairlead: member " + hex(log.replacement->replaced.value) + " is being replaced by " +
                               successor + ": wait for that, or cancel it with 'member remove " + successor + "'");
  }
  const auto replaced = members.find(change.replaces);
  if (replaced == members.end()) return err_member_not_found();
  if (replaced->second.is_learner)
    return failed_precondition("fairlead: only a voting member can be replaced: remove the learner and add another");
  if (removed_by(members, change) && (change.replaces == connections.self || connections.any(change.replaces)))
    return failed_precondition("fairlead: member " + hex(change.replaces.value) +
                               " still runs at that peer URL: give the new member another URL, or stop the old one");
  return {};
}

ReplacementStep next_step(const MemberMap& members, const Replacement& replacement, const LeaderView& view) {
  const Member& successor = members.at(replacement.successor);
  if (!successor.started()) return wait_because("the new member has not started, or is still receiving data");
  if (successor.id != view.self && !view.in_sync(successor.id))
    return wait_because("the new member is not in sync with the leader");

  // A member that is down is removed first. Otherwise the promotion would make the quorum depend on the new member.
  const bool leads = replacement.replaced == view.self;
  const bool down = members.contains(replacement.replaced) && !leads && !view.connected(replacement.replaced);
  const bool remove = down || !successor.is_learner;
  MemberChange change;
  change.kind = remove ? ChangeKind::kRemove : ChangeKind::kPromote;
  change.id = remove ? replacement.replaced : successor.id;
  change.expected_members = members_hash(members);
  if (!quorum_in_sync_after(members, change, view)) return wait_because("too few other members are in sync");
  if (remove && leads) return {ReplacementStep::Kind::kTransferLeader, {}, {}};
  return {ReplacementStep::Kind::kChange, {}, change};
}

}  // namespace fairlead::state
