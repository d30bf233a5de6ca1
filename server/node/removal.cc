// Members that are none any more: what one does that was removed, and what one says to the others that was forced to go
// on alone (--force-new-cluster). To the forced one they are removed; among themselves they may be a healthy majority,
// and a word from outside must not end them.
#include <algorithm>

#include "base/planted.h"
#include "server/node/node.h"

namespace fairlead::node {
namespace {

constexpr int kTimeoutsWithoutQuorum = 2;  // election timeouts

}  // namespace

// Itself included.
bool Node::meets_quorum() const {
  const std::vector<MemberId> voters = state::configuration_of(members_).voters;
  const auto met = std::count_if(voters.begin(), voters.end(),
                                 [this](MemberId id) { return id == member_id() || transport_->connected(id); });
  return static_cast<size_t>(met) > voters.size() / 2;
}

// By a peer: a member that was removed while it was away never gets the entry that says so. Those that are left do not
// let it in, so that it is without a quorum for good.
void Node::told_of_removal(const std::string& why) {
  if (leaving_ || weighs_removal_) return;
  weighs_removal_ = true;
  weigh_removal(why, world_.loop->now());
}

// A member in service stops as if it had applied its removal; one that starts on such data refuses to.
void Node::weigh_removal(const std::string& why, io::Nanos since) {
  if (meets_quorum() && !PLANTED(kForcedEndsOthers)) {
    weighs_removal_ = false;
    if (std::exchange(removal_denied_, true)) return;
    return world_.log->warn("a peer says that this member was removed; it goes on, as a quorum is connected to it",
                            {{"reason", why}});
  }
  if (world_.loop->now() - since < kTimeoutsWithoutQuorum * config_.election_timeout && !PLANTED(kForcedEndsOthers)) {
    world_.loop->add_timer(world_.loop->now() + config_.heartbeat_interval, [this, why, since, alive = alive_] {
      if (*alive && !stopped_ && !leaving_) weigh_removal(why, since);
    });
    return;
  }
  if (!published_ || !on_removed_) return fatal(failed_precondition(why));
  leaving_ = true;
  world_.log->warn("this member was removed from the cluster: it stops", {{"reason", why}});
  world_.loop->post([this, alive = alive_] {
    if (*alive && !stopped_) on_removed_();
  });
}

// What this member still has to say goes out first: as leader, that its removal is committed and who leads next.
void Node::leave_if_removed() {
  if (leaving_ || !started_ || PLANTED(kRemovedCounts)) return;
  if (!std::binary_search(removed_.begin(), removed_.end(), member_id())) return;
  leaving_ = true;
  world_.log->warn("this member was removed from the cluster: it stops, and its data cannot be used again");
  world_.loop->add_timer(world_.loop->now() + config_.election_timeout, [this, alive = alive_] {
    if (!*alive || stopped_) return;
    if (on_removed_) return on_removed_();
    fatal(failed_precondition("this member was removed from the cluster"));
  });
}

// Removed by force, not by a majority.
bool Node::forced_out(MemberId id) const {
  if (forced_alone_ && told_removed_.contains(id)) return true;
  return std::any_of(change_log_.done.begin(), change_log_.done.end(), [id](const state::ChangeLog::Done& done) {
    return done.kind == state::ChangeKind::kAlone && done.member == id;
  });
}

// For a hello. Release 0aa57c2 ends at once when it finds itself here.
std::vector<MemberId> Node::removed_by_majority() const {
  std::vector<MemberId> out;
  std::copy_if(removed_.begin(), removed_.end(), std::back_inserter(out),
               [this](MemberId id) { return !forced_out(id); });
  return out;
}

// Others join a forced member at the address of its flags: that of the cluster before may belong to another by now.
void Node::take_own_urls() {
  auto self = members_.find(member_id());
  if (!forced_alone_ || config_.peer_urls.empty() || self == members_.end()) return;
  if (self->second.peer_urls == config_.peer_urls) return;
  state::MemberChange change;
  change.kind = state::MemberChange::Kind::kUpdate;
  change.id = member_id();
  change.peer_urls = config_.peer_urls;
  change_members(std::move(change), 0, [this, alive = alive_](const Status& status, const state::MemberChange*) {
    if (!*alive || status.is_ok()) return;
    world_.log->warn("the peer URLs of this member are still those of the cluster before: change them by member update",
                     {{"error", status.message()}});
  });
}

}  // namespace fairlead::node
