#include "server/node/removal.h"

#include <algorithm>
#include <utility>

#include "base/planted.h"

namespace fairlead::node {
namespace {
constexpr int kTimeoutsWithoutQuorum = 2;  // election timeouts
}

// The count includes this member.
bool Removal::quorum_connected() const {
  const std::vector<MemberId> voters = state::configuration_of(replica_.state().members()).voters;
  const auto met = std::count_if(voters.begin(), voters.end(), [this](MemberId id) {
    return id == replica_.id() || replica_.transport->connected(id);
  });
  return static_cast<size_t>(met) > voters.size() / 2;
}

// Handles a peer's report. A member that was removed while it was down never receives the removal entry. The remaining
// members reject it, so it never regains a quorum.
void Removal::on_local_removal_reported(const std::string& reason) {
  if (replica_.leaving || verifying_) return;
  verifying_ = true;
  verify_removal(reason, replica_.now());
}

// A serving member shuts down as if it had applied its removal. A member that is still starting fails.
void Removal::verify_removal(const std::string& reason, io::Nanos since) {
  if (quorum_connected() && !PLANTED(kForcedEndsOthers)) {
    verifying_ = false;
    if (std::exchange(denial_logged_, true)) return;
    return replica_.logger().warn(
        "ignoring a peer's report that this member was removed, because a quorum is still connected",
        {{"reason", reason}});
  }
  if (replica_.now() - since < kTimeoutsWithoutQuorum * replica_.config.election_timeout &&
      !PLANTED(kForcedEndsOthers)) {
    replica_.after(replica_.config.heartbeat_interval, [this, reason, since] {
      if (!replica_.stopped && !replica_.leaving) verify_removal(reason, since);
    });
    return;
  }
  if (!publisher_.published() || !on_removed_) return replica_.fatal(failed_precondition(reason));
  replica_.leaving = true;
  replica_.logger().warn("this member was removed from the cluster; shutting down", {{"reason", reason}});
  replica_.post([this] {
    if (!replica_.stopped) on_removed_();
  });
}

// Pending messages are sent first. A leader must announce that its removal is committed, and transfer leadership.
void Removal::leave_if_removed() {
  if (replica_.leaving || PLANTED(kRemovedCounts)) return;
  if (!replica_.state().is_removed(replica_.id())) return;
  replica_.leaving = true;
  replica_.logger().warn(
      "this member was removed from the cluster; shutting down; its data directory cannot be reused");
  replica_.after(replica_.config.election_timeout, [this] {
    if (replica_.stopped) return;
    if (on_removed_) return on_removed_();
    replica_.fatal(failed_precondition("this member was removed from the cluster"));
  });
}

// Returns whether the member was removed by --force-new-cluster and not by a majority.
bool Removal::forced_out(MemberId id) const {
  if (forced_ && reported_.contains(id)) return true;
  return std::any_of(
      replica_.state().change_log().done.begin(), replica_.state().change_log().done.end(),
      [id](const state::ChangeLog::Done& done) { return done.kind == state::ChangeKind::kAlone && done.member == id; });
}

// This list is sent in the handshake. Release 0aa57c2 exits immediately if it finds itself in it.
std::vector<MemberId> Removal::removed_by_majority() const {
  std::vector<MemberId> out;
  std::copy_if(replica_.state().removed().begin(), replica_.state().removed().end(), std::back_inserter(out),
               [this](MemberId id) { return !forced_out(id); });
  return out;
}

// Returns the change that removes all other members, or empty bytes if there are none. The entire log is kept, because
// entries that are not known to be committed may have been acknowledged. (etcd discards them.)
Result<Bytes> Removal::force_new_cluster() {
  if (replica_.state().joining())
    return failed_precondition("--force-new-cluster: the data directory " + replica_.config.data_dir +
                               " belongs to a new member that has not received the cluster's data yet");
  for (const auto& [index, change] : roster_.pending())
    if (state::removed_by(replica_.state().members(), change) == replica_.id())
      return failed_precondition("--force-new-cluster: the WAL of " + replica_.config.data_dir +
                                 " contains the removal of this member");
  state::MemberMap all = roster_.members_to_come();
  auto self = all.find(replica_.id());
  if (self == all.end())
    return failed_precondition("--force-new-cluster: " + replica_.config.data_dir +
                               " does not have this member in its member list");
  if (all.size() == 1 && !self->second.is_learner) return Bytes();
  for (const auto& [id, member] : all)
    if (id != self->first) reported_.insert(id);
  forced_ = true;
  publisher_.on_published([this] { update_peer_urls(); });
  replica_.logger().warn("started with --force-new-cluster; removing all other members",
                         {{"members-removed", all.size() - 1}});
  state::MemberChange change;
  change.kind = state::MemberChange::Kind::kAlone;
  change.id = self->first;
  std::string entry;
  state::append_envelope(entry, state::kEntryMembers, self->first, 0);
  entry += state::encode_change(change);
  return Bytes::take(std::move(entry));
}

// After --force-new-cluster, use the peer URLs from the flags. The previous ones may belong to another member by now.
void Removal::update_peer_urls() {
  auto self = replica_.state().members().find(replica_.id());
  if (replica_.config.peer_urls.empty() || self == replica_.state().members().end()) return;
  if (self->second.peer_urls == replica_.config.peer_urls) return;
  state::MemberChange change;
  change.kind = state::MemberChange::Kind::kUpdate;
  change.id = replica_.id();
  change.peer_urls = replica_.config.peer_urls;
  changes_.change(std::move(change), 0, [this](const Status& status, const state::MemberChange*) {
    if (status.is_ok()) return;
    replica_.logger().warn(
        "cannot update this member's peer URLs after --force-new-cluster; run `fairleadctl member update`",
        {{"error", status.message()}});
  });
}

}  // namespace fairlead::node
