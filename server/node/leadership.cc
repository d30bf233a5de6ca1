#include "server/node/leadership.h"

#include <algorithm>
#include <map>
#include <memory>

#include "base/planted.h"
#include "base/text.h"

namespace fairlead::node {
namespace {

constexpr io::Nanos kLeaderlessFirst = 3 * io::kSecond;  // an ordinary election is over by then
constexpr io::Nanos kLeaderlessPause = 5 * io::kSecond;

std::string name_or_id(const Replica& replica, MemberId id) {
  const std::string name = replica.name_of(id);
  return name.empty() ? hex(id.value) : name;
}

}  // namespace

void Leadership::on_soft_state(const raft::SoftState& state) {
  if (state.leader != soft_.leader && state.leader.value != 0) {
    // Reconnecting to the same leader is not a change.
    if (std::exchange(counted_term_, state.term) != state.term) ++replica_.stats.leader_changes_seen;
    replica_.logger().info("the cluster has a leader", {{"leader-id", hex(state.leader.value)},
                                                        {"leader-name", name_or_id(replica_, state.leader)},
                                                        {"term", state.term.value}});
  } else if (state.leader.value == 0 && soft_.leader.value != 0) {
    replica_.logger().warn("lost the leader", {{"leader-id", hex(soft_.leader.value)},
                                               {"leader-name", name_or_id(replica_, soft_.leader)},
                                               {"term", state.term.value}});
  }
  if (state.leader && replica_.config.detect_lost_leader)
    replica_.transport->monitor(state.leader, replica_.config.heartbeat_interval, replica_.config.election_timeout);
  soft_ = state;
  schedule_failover_step();
}

void Leadership::schedule_failover_step() {
  if (!replica_.raft->failover().active() || std::exchange(step_scheduled_, true)) return;
  replica_.after(replica_.config.heartbeat_interval / raft::kFailoverStepsPerTick, [this] {
    step_scheduled_ = false;
    if (replica_.stopping) return;
    replica_.raft->failover_step();
    schedule_failover_step();
  });
}

void Leadership::move_leader(MemberId to, Done done) {
  Status refused;
  auto it = replica_.state().members().find(to);
  if (!replica_.raft->is_leader())
    refused = {Code::kFailedPrecondition, "etcdserver: not leader"};
  else if (it == replica_.state().members().end() || it->second.is_learner)
    refused = {Code::kFailedPrecondition, "etcdserver: bad leader transferee"};
  else if (to != replica_.id())
    refused = replica_.raft->transfer_leader(to);  // fails if another transfer is in progress
  bool wait = refused.is_ok() && to != replica_.id();
  if (wait && !PLANTED(kMoveAnsweredEarly)) {
    moves_.emplace_back(to, std::move(done));
    return replica_.schedule_iteration();
  }
  replica_.post([done = std::move(done), refused] { done(refused); });
}

// Called when a leader is elected, or with 0 when the transfer is aborted.
void Leadership::finish_moves(MemberId leader) {
  std::vector<std::pair<MemberId, Done>> over = std::move(moves_);
  moves_.clear();
  for (auto& [to, done] : over)
    done(to == leader ? Status()
                      : Status(Code::kUnknown, "etcdserver: request timed out, leader transfer took too long"));
}

void Leadership::start() {
  constexpr int kMissedTicksMax = 5;
  peer_calls_.set_handler(kCallUnfitToLead, [this](const PeerCall& call, std::string_view) {
    unfit_until_[call.from] = replica_.now() + kMissedTicksMax * replica_.config.heartbeat_interval;
  });
}

// A follower counts as slow much earlier than a leader, so that an overloaded cluster does not pass leadership around.
void Leadership::tick(io::Nanos apply_delay) {
  std::erase_if(unfit_until_, [now = replica_.now()](const auto& entry) { return entry.second <= now; });
  if (preparing_to_stop_ || apply_delay > replica_.config.election_timeout / 4) announce_unfit();
  if (replica_.raft->is_leader() && apply_delay > replica_.config.election_timeout && !PLANTED(kSlowLeaderStays))
    hand_over_because_slow(apply_delay);
}

void Leadership::announce_unfit() {
  for (const auto& [id, member] : replica_.state().members())
    if (id != replica_.id() && !member.is_learner) peer_calls_.notify(id, kCallUnfitToLead, {});
}

MemberId Leadership::fit_successor() const {
  std::vector<MemberId> unfit;
  unfit.reserve(unfit_until_.size());
  for (const auto& [id, until] : unfit_until_) unfit.push_back(id);
  return replica_.raft->transfer_candidate(unfit);
}

// Proposals wait during a transfer, so one that has failed is not repeated at once.
void Leadership::hand_over_because_slow(io::Nanos apply_delay) {
  constexpr int kPauseInElectionTimeouts = 5;
  if (replica_.now() < next_slow_transfer_) return;
  const MemberId to = fit_successor();
  if (!to || !replica_.transport->connected(to) || !replica_.raft->transfer_leader(to).is_ok()) return;
  next_slow_transfer_ = replica_.now() + kPauseInElectionTimeouts * replica_.config.election_timeout;
  ++replica_.stats.slow_leader_transfers;
  replica_.logger().warn(
      "transferring leadership because this member applies entries too slowly; check its disk",
      {{"to", hex(to.value)}, {"to-name", replica_.name_of(to)}, {"delay-ms", apply_delay / io::kMillisecond}});
}

void Leadership::prepare_to_stop(std::function<void()> done) {
  preparing_to_stop_ = true;
  announce_unfit();
  replica_.schedule_iteration();
  if (!replica_.raft->transferee() && !hand_over()) return replica_.post(std::move(done));
  // Losing leadership without a successor ends no transfer.
  const auto once = [pending = std::make_shared<std::function<void()>>(std::move(done))] {
    if (*pending) std::exchange(*pending, nullptr)();
  };
  replica_.after(replica_.config.election_timeout, once);
  moves_.emplace_back(replica_.raft->transferee(), [this, once](const Status&) { replica_.post(once); });
}

bool Leadership::hand_over() {
  MemberId to = fit_successor();
  if (!to || !replica_.transport->connected(to)) to = replica_.raft->transfer_candidate();
  if (to.value == 0 || !replica_.raft->transfer_leader(to).is_ok()) return false;
  replica_.logger().info("transferring leadership before shutdown",
                         {{"to", hex(to.value)}, {"to-name", replica_.name_of(to)}});
  return true;
}

std::string Leadership::unreachable_voters(const state::MemberMap& members, size_t& connected) const {
  std::map<MemberId, peer::PeerStats> peers = replica_.transport->stats();
  std::string out;
  for (const auto& [id, member] : members) {
    if (member.is_learner || id == replica_.id()) continue;
    auto peer = peers.find(id);
    if (peer != peers.end() && peer->second.connected) {
      ++connected;
      continue;
    }
    std::string error = peer == peers.end() ? std::string() : peer->second.last_error;
    out += (out.empty() ? "" : "; ") + (member.name.empty() ? std::string("unnamed") : member.name) + " (" +
           hex(id.value) + ")";
    for (const std::string& url : member.peer_urls) out += " " + url;
    out += ": " + (error.empty() ? "not connected yet" : error);
  }
  return out;
}

void Leadership::log_no_leader(io::Nanos now) {
  if (replica_.raft->leader().value != 0 || replica_.leaving || replica_.stopping) {
    leaderless_since_ = 0;
    return;
  }
  if (leaderless_since_ == 0) leaderless_since_ = logged_at_ = now;
  io::Nanos first = std::max(kLeaderlessFirst, 2 * replica_.config.election_timeout);
  if (now - leaderless_since_ < first) return;
  if (logged_at_ != leaderless_since_ && now - logged_at_ < kLeaderlessPause) return;
  logged_at_ = now;
  state::MemberMap members = roster_.members_to_come();
  auto voters = static_cast<size_t>(
      std::count_if(members.begin(), members.end(), [](const auto& m) { return !m.second.is_learner; }));
  auto self = members.find(replica_.id());
  size_t connected = self != members.end() && !self->second.is_learner ? 1 : 0;
  std::string unreachable = unreachable_voters(members, connected);
  size_t needed = voters / 2 + 1;
  std::string stale =
      replica_.start_guard->stale() ? replica_.name_of(replica_.id()) + " (" + hex(replica_.id().value) + ")" : "";
  for (MemberId id : replica_.start_guard->stale_peers())
    stale += (stale.empty() ? "" : "; ") + replica_.name_of(id) + " (" + hex(id.value) + ")";
  if (import_.etcd_can_start() && connected < needed)
    replica_.logger().warn(
        "waiting until a majority of the members runs Fairlead, which cannot talk to etcd: replace etcd on the other "
        "members too, or put etcd back on this member, which is still possible without any loss. If they already run "
        "Fairlead, see the unreachable field of the next message");
  replica_.logger().warn(
      connected < needed ? "there is no leader: too few members are reachable for a quorum; writes are unavailable"
                         : "there is no leader: enough members are connected, but none has won an election",
      {{"local-member-id", hex(replica_.id().value)},
       {"seconds-without-leader", (now - leaderless_since_) / io::kSecond},
       {"voters", voters},
       {"needed", needed},
       {"connected", connected},
       {"unreachable", unreachable},
       {"in-doubt", stale},
       {"hint", stale.empty()
                    ? ""
                    : "the members in the in-doubt field have stale data and are excluded from the quorum until they "
                      "catch up with a leader; if no quorum is possible without them, start them once with "
                      "--fairlead-accept-old-data, which loses any writes that only the unreachable members have"}});
}

}  // namespace fairlead::node
