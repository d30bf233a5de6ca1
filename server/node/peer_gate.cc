#include "server/node/peer_gate.h"

#include <algorithm>
#include <optional>
#include <string_view>

#include "base/join.h"
#include "base/planted.h"
#include "base/text.h"
#include "server/node/v2_store.h"

namespace fairlead::node {
namespace {

constexpr io::Nanos kRefusalPause = 10 * io::kSecond;  // between identical rejection warnings
// The longest time after a process has died at which its successor can still be told that it is running.
constexpr io::Nanos kDuplicateTimeout = peer::kRecentPing + peer::kHandshakeTimeout;

uint32_t feature_level_of(const peer::Hello& hello) {
  return static_cast<uint32_t>(std::min<uint64_t>(hello.features, UINT32_MAX));
}

}  // namespace

void PeerGate::start(std::function<void(std::unique_ptr<peer::Channel>)> on_snapshot_channel,
                     std::function<void()> on_new_incarnation) {
  StartGuard::Hooks hooks;
  hooks.deliver = [this](raft::Message message) {
    if (replica_.stopped || histories_.contradicts(message.from)) return;
    step(std::move(message));
    replica_.schedule_iteration();
  };
  hooks.changed = [this] {
    for (MemberId id : replica_.transport->peers()) send_starts(id);
  };
  hooks.renewed = std::move(on_new_incarnation);
  replica_.start_guard->set_hooks(std::move(hooks));

  peer_calls_.set_handler(kCallStarts, [this](const PeerCall& call, std::string_view payload) {
    Result<peer::Starts> starts = peer::decode_starts(payload);
    if (starts.is_ok() && !starts->own.empty() && !histories_.contradicts(call.from))
      replica_.start_guard->on_peer_starts(call.from, 0, *std::move(starts), publisher_.published());
  });

  peer::TransportCallbacks callbacks;
  callbacks.hello = [this](MemberId to, peer::ChannelKind kind) { return own_hello(to, kind); };
  callbacks.name = [this](MemberId id) { return replica_.name_of(id); };
  callbacks.judge = [this](const peer::Hello& remote) { return validate(remote); };
  callbacks.on_message = [this](raft::Message message) { on_message(std::move(message)); };
  callbacks.on_partial_message = [this](MemberId from) {
    if (!histories_.contradicts(from) && !replica_.start_guard->stale(from)) replica_.raft->receiving(from);
  };
  callbacks.on_app = [this](MemberId from, std::string_view frame) { peer_calls_.on_frame(from, frame); };
  callbacks.on_connected = [this](MemberId id, bool up) { on_connected(id, up); };
  callbacks.on_failed = [this](MemberId id) {
    if (!replica_.stopping) replica_.raft->connection_failed(id);
  };
  callbacks.on_suspected = [this](MemberId id, bool suspected) {
    replica_.raft->connected(id, !suspected);
    if (suspected && !replica_.stopping) replica_.raft->connection_failed(id);
  };
  callbacks.on_refused = [this](MemberId by, const peer::Verdict& handshake) { on_refused(by, handshake); };
  callbacks.on_snapshot_channel = std::move(on_snapshot_channel);
  replica_.transport = std::make_unique<peer::Transport>(replica_.world, replica_.id(), std::move(callbacks));
}

bool PeerGate::send(raft::Message& message) {
  return !replica_.start_guard->send(message) ||
         (!histories_.contradicts(message.to) && replica_.transport->send(message));
}

void PeerGate::on_message(raft::Message message) {
  if (!replica_.start_guard->receive(message) || histories_.contradicts(message.from) ||
      histories_.contradicts(message))
    return;
  step(std::move(message));
}

void PeerGate::step(raft::Message&& message) {
  // Members that were started empty elect a leader whose first entry has the index and the term of the restored data.
  if (std::holds_alternative<raft::Append>(message.body) && unrestored_peers_.contains(message.from) &&
      !is_in_restored_cluster())
    return replica_.fatal(failed_precondition(
        "this member was restored from a backup, but the leader " + hex(message.from.value) +
        " was started without that data. Stop all members, and restore the same backup on each of the others"));
  if (auto* forwarded = std::get_if<raft::Propose>(&message.body))
    stamp_v2_commands(*forwarded, v2_time(*replica_.world.loop));
  replica_.raft->step(std::move(message));
}

void PeerGate::on_connected(MemberId id, bool up) {
  replica_.raft->connected(id, up);
  replica_.start_guard->connected(id, up);
  if (!up) return peer_calls_.on_disconnected(id);
  refused_as_duplicate_since_.erase(id);
  // The dialer sent its handshake before receiving the information that may mark a member as stale.
  if (replica_.start_guard->stale() || !replica_.start_guard->stale_peers().empty()) send_starts(id);
}

void PeerGate::send_starts(MemberId to) {
  if (versions_.level_of(to) >= state::kLevelIdentity)
    peer_calls_.notify(to, kCallStarts, peer::encode(replica_.start_guard->advertised_starts()));
}

// After a restart, entries committed long ago may not be applied yet. They must still be used to recognize a member
// that lost its data.
void PeerGate::on_appended(const raft::Entry& entry) {
  std::optional<state::Envelope> envelope = state::envelope_if(state::kEntryAttributes, entry);
  if (!envelope) return;
  Result<state::Member> member = state::decode_member(envelope->payload);
  if (!member.is_ok()) return;
  // An entry that was imported from etcd names no store. It only shows that the member has run.
  StoreId& store = logged_stores_[member->id];
  if (member->started()) store = member->store;
}

peer::Hello PeerGate::own_hello(MemberId to, peer::ChannelKind kind) const {
  peer::Hello hello;
  hello.kind = kind;
  hello.cluster = replica_.cluster_id();
  hello.from = replica_.id();
  hello.to = to;
  hello.store = replica_.store->identity().store;
  hello.start_counter = replica_.start_guard->counter();
  hello.features = replica_.config.feature_level;
  hello.removed = removal_.removed_by_majority();
  if (replica_.config.feature_level >= state::kLevelIdentity) {
    hello.starts = replica_.start_guard->advertised_starts();
    hello.history = histories_.history();
  }
  const state::Provenance& provenance = replica_.state().provenance();
  hello.restored_hash = provenance.restored_hash;
  hello.restored_revision = provenance.restored_revision;
  if (provenance.ancestry.empty() && replica_.config.feature_level >= state::kLevelAncestry)
    hello.restored_revision = replica_.is_first_start() ? 1 : replica_.state().keyspace().revision();
  return hello;
}

// Decides whether to accept a peer. The rejected member logs the returned text.
peer::Verdict PeerGate::validate(const peer::Hello& remote) {
  using peer::Refusal;
  if (remote.cluster != replica_.cluster_id())
    return {Refusal::kCluster, "this is cluster " + hex(replica_.cluster_id().value) + ", not " +
                                   hex(remote.cluster.value) +
                                   ": check --initial-cluster, its token and the peer URLs"};
  if (PLANTED(kRemovedCounts) && replica_.state().is_removed(remote.from)) return {};
  for (MemberId id : remote.removed) {
    if (PLANTED(kRemovedCounts)) break;
    if (id == replica_.id()) {
      removal_.on_local_removal_reported(
          "peer " + hex(remote.from.value) +
          " reports that the member has been permanently removed from the cluster: its data directory cannot "
          "be used again");
      return {Refusal::kRemoved, "this member was removed"};
    }
    if (replica_.state().members().contains(id)) removal_.on_removal_reported(id);
  }
  // Release 0aa57c2 would exit on a report of its removal, even as part of a healthy majority.
  if (removal_.forced_out(remote.from) && remote.features < state::kLevelIdentity)
    return {Refusal::kCluster, "this member was started with --force-new-cluster and is now a separate cluster"};
  if (removal_.is_removed(remote.from))
    return {Refusal::kRemoved,
            "the member has been permanently removed from the cluster: its data directory cannot be used again"};
  state::MemberMap all = roster_.members_to_come();
  auto it = all.find(remote.from);
  if (it == all.end() && !needs_unknown_peer(remote, all))
    return {Refusal::kUnknown, "member " + hex(remote.from.value) + " is not yet in the peer's member list"};
  if (remote.features < versions_.required_level())
    return {Refusal::kFormat, "the cluster is at feature level " + std::to_string(versions_.required_level()) +
                                  ", but the binary of member " + hex(remote.from.value) +
                                  " supports protocol versions (feature levels) up to " +
                                  std::to_string(remote.features) + ": start it with the release of the other members"};
  if (PLANTED(kAmnesiacVoter)) {
    versions_.on_hello(remote.from, feature_level_of(remote));
    return {};
  }
  if (it != all.end()) return admit_process(remote, it->second);
  // The peer may be left over from a former cluster with the same IDs, so it must not mark any member as stale.
  peer::Hello unknown = remote;
  unknown.starts.known.clear();
  return admit_process(unknown, state::Member());
}

// Returns whether this member was restored, and has been part of a quorum since then.
bool PeerGate::is_in_restored_cluster() const {
  const auto self = replica_.state().members().find(replica_.id());
  return replica_.state().provenance().restored_hash != 0 && self != replica_.state().members().end() &&
         self->second.started() && self->second.store == replica_.store->identity().store;
}

// A member that was added while this one was down may be the leader, or need this member's vote (Raft thesis, 4.1). The
// term histories distinguish it from a member of the cluster that existed before --force-new-cluster.
bool PeerGate::needs_unknown_peer(const peer::Hello& remote, const state::MemberMap& known) const {
  if (known.contains(replica_.raft->leader()) || removal_.forced()) return false;
  const state::History local = histories_.history();
  return remote.history.applied > local.applied && !state::TermHistory::contradiction(local, remote.history) &&
         !replica_.start_guard->lacks_local_start(remote.starts);
}

PeerRecord PeerGate::record_of(const peer::Hello& remote, const state::Member& known) const {
  PeerRecord record;
  const auto logged = logged_stores_.find(remote.from);
  record.applied_store = known.store;
  if (logged != logged_stores_.end()) record.logged_store = logged->second;
  const bool has_run = !known.client_urls.empty() || (logged != logged_stores_.end() && logged->second.value == 0);
  record.ran_only_as_etcd = replica_.state().provenance().imported && !known.started() && has_run;
  record.newest_start = known.store == remote.store ? known.incarnation : 0;
  if (const auto seen = incarnations_.find(remote.from); seen != incarnations_.end())
    record.newest_start = std::max(record.newest_start, seen->second);
  if (replica_.start_guard->is_duplicate(remote.from, remote.starts))
    record.connected = replica_.transport->responsive(remote.from) ? PeerRecord::OtherProcess::kResponsive
                                                                   : PeerRecord::OtherProcess::kSilent;
  record.knows_missing_start = replica_.start_guard->lacks_local_start(remote.starts);
  record.overruled_term = histories_.overruled(remote.history, publisher_.published());
  return record;
}

// A rejected process changes nothing, because it may differ from the connected one in its release and its data.
peer::Verdict PeerGate::admit_process(const peer::Hello& remote, const state::Member& known) {
  peer::Hello own = own_hello(remote.from, remote.kind);
  own.history = histories_.history();  // also below the feature level at which it is sent
  const PeerRecord record = record_of(remote, known);
  const HandshakeResult result = check_handshake(own, remote, record);
  if (result.reply.refusal != peer::Refusal::kNone) return result.reply;
  incarnations_[remote.from] = std::max(record.newest_start, remote.start_counter);
  versions_.on_hello(remote.from, feature_level_of(remote));
  unrestored_peers_.erase(remote.from);
  if (result.lacks_restored_data) unrestored_peers_.insert(remote.from);
  if (result.adopts_starts)
    replica_.start_guard->on_peer_starts(remote.from, remote.start_counter, remote.starts, publisher_.published());
  histories_.set_difference(remote.from, result.divergence);
  return {};
}

void PeerGate::on_refused(MemberId by, const peer::Verdict& handshake) {
  using peer::Refusal;
  std::string text = "refused by peer " + hex(by.value) + ": " + handshake.text, hint;
  // An unknown peer may be left over from a former cluster with the same IDs.
  switch (roster_.members_to_come().contains(by) || removal_.is_removed(by) ? handshake.refusal : Refusal::kUnknown) {
    case Refusal::kRemoved:
      return removal_.on_local_removal_reported(text);
    case Refusal::kAmnesia:
      // A member from before a restore has the same IDs if the token was reused. It must not stop the new cluster.
      if (is_in_restored_cluster()) {
        hint = "that peer has the data from before the restore: stop it, move its data directory away, and replace it";
        break;
      }
      if (replica_.state().provenance().restored_hash != 0)
        text += ". If the whole cluster is being restored, stop that peer instead, and start this member again";
      return replica_.fatal(data_loss(text));
    case Refusal::kOldStart:
      return refused_as_duplicate(text, by);
    default:
      break;
  }
  // Both sides redial twice a second, so identical warnings are rate-limited.
  auto& [logged, when] = refusals_logged_[by];
  io::Nanos now = replica_.now();
  if (logged == handshake.text && now - when < kRefusalPause) return;
  logged = handshake.text;
  when = now;
  bool alone = replica_.raft->leader().value == 0 && handshake.refusal == Refusal::kCluster;
  replica_.logger().warn(
      "a peer rejected the connection from this member",
      {{"peer", hex(by.value)},
       {"peer-name", replica_.name_of(by)},
       {"reason", refusal_name(handshake.refusal)},
       {"error", handshake.text},
       {"hint", alone ? "the data directory " + replica_.config.data_dir + " belongs to cluster " +
                            hex(replica_.cluster_id().value) +
                            ": to join the peer's cluster, stop this member, remove the directory (created by a first "
                            "start with --initial-cluster-state new) and restart with --initial-cluster-state existing"
                      : hint}});
}

// If two processes run as one member, the peers keep the connected one. This process may merely have restarted before
// its predecessor's dead connection timed out.
void PeerGate::refused_as_duplicate(const std::string& reason, MemberId by) {
  io::Nanos now = replica_.now();
  // A member may wait for some seconds before it dials. Its predecessor's connections were dead by its start.
  const io::Nanos began = now - started_at_ < kDuplicateTimeout ? started_at_ : now;
  auto [since, first] = refused_as_duplicate_since_.emplace(by, began);
  if (first)
    replica_.logger().warn("a peer is connected to another process with this member's ID", {{"peer", hex(by.value)}});
  if (now - since->second < std::max(kDuplicateTimeout, 2 * replica_.config.election_timeout)) return;
  const std::string own = join(replica_.config.peer_listen_addresses, ", ");
  replica_.fatal(failed_precondition(reason + (own.empty() ? "" : "; this process listens for peers at " + own) +
                                     ". Two processes must not run as the same member, even on separate copies of its "
                                     "data directory: stop one of them"));
}

}  // namespace fairlead::node
