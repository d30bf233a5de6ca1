#include "server/sim/trials.h"

#include <algorithm>
#include <cstdio>

namespace fairlead::sim {
namespace {

using io::kMillisecond;
using io::kSecond;

constexpr io::Nanos kEndsWithin = 1500 * kMillisecond;  // the 500 ms expiry scan, a quorum round and a commit
constexpr int kElectionsMax = 8;                        // election timeouts that a change of leader may take

io::Nanos drifted(io::Nanos time, int sign) { return time + sign * time / 1'000'000 * kDriftPpmMax; }

}  // namespace

Trials::Trials(Cluster* cluster, Counters* counters, World world)
    : cluster_(cluster), counters_(counters), world_(std::move(world)), prng_(cluster->prng().fork(97)) {}

bool Trials::settled() {
  members_.clear();
  int leader = cluster_->leader();
  if (leader < 0) return false;
  leader_ = static_cast<size_t>(leader);
  const raft::Raft& led_by = cluster_->node(leader_)->raft();
  for (size_t m = 0; m < kMembers; ++m) {
    const node::Node* node = cluster_->node(m);
    if (node == nullptr) continue;
    members_.push_back(m);
    if (node->raft().leader() != led_by.id() || node->raft().term() != led_by.term()) return false;
  }
  return led_by.config().voters.size() == kMembers && led_by.config().learners.empty();
}

Trials::Pause Trials::choose() {
  Pause s;
  s.length = prng_.between(100, 6000) * kMillisecond;
  size_t count = 1 + prng_.below(members_.size());
  std::vector<size_t> left = members_;
  while (s.members.size() < count) {
    size_t at = prng_.below(left.size());
    s.members.push_back(left[at]);
    left.erase(left.begin() + static_cast<ptrdiff_t>(at));
  }
  return s;
}

std::string Trials::describe(const Pause& s) const {
  std::string out = "a pause of";
  for (size_t m : s.members) out += " " + Cluster::name(m) + (m == leader_ ? " (the leader)" : "");
  return out + " for " + std::to_string(s.length / kMillisecond) + " ms";
}

void Trials::begin(const Pause& s) {
  for (size_t m : s.members) cluster_->world().pause(cluster_->host(m), s.length);
  ++counters_->pauses_tried;
}

// Returns whether the running members can elect another leader, or the leader can lose its quorum.
bool Trials::may_elect(const Pause& s) const {
  bool leader_pauses = std::find(s.members.begin(), s.members.end(), leader_) != s.members.end();
  size_t running = members_.size() - s.members.size();
  size_t quorum = kMembers / 2 + 1;
  return leader_pauses ? running >= quorum : running < quorum;
}

bool Trials::lease_is_gone(int64_t id) const {
  return std::none_of(members_.begin(), members_.end(), [&](size_t m) {
    const node::Node* node = cluster_->node(m);
    return node != nullptr && node->keyspace().lease(id).has_value();
  });
}

std::vector<uint64_t> Trials::starts() const {
  std::vector<uint64_t> out;
  for (size_t m : members_) {
    const node::Node* node = cluster_->node(m);
    out.push_back(node == nullptr ? 0 : node->store().identity().start_counter);
  }
  return out;
}

void Trials::standstill() {
  // A log write that began while a disk was slow keeps its latency. Until it ends, that member may receive no entries.
  const auto is_durable = [this](size_t member) {
    const raft::Raft& raft = cluster_->node(member)->raft();
    return raft.durable_index() >= raft.commit();
  };
  const auto ready = [&] { return settled() && std::all_of(members_.begin(), members_.end(), is_durable); };
  if (!world_.wait(20 * kSecond, ready)) return;  // a member is down or was not removed
  std::vector<uint64_t> before = starts();
  Term term = cluster_->node(leader_)->raft().term();
  io::Nanos election = cluster_->node(leader_)->config().election_timeout;

  struct Granted {
    int64_t id = 0;
    io::Nanos ttl = 0;
  };
  auto granted = std::make_shared<Granted>();
  io::Nanos asked = cluster_->now();
  cluster_->in_turn(leader_, [this, granted](node::Node& node) {
    node.lessor().grant(0, prng_.between(3, 8), [granted](const Status& status, const mvcc::ApplyResult* result) {
      if (!status.is_ok() || result == nullptr) return;
      const auto& lease = std::get<mvcc::LeaseGrantResult>(result->reply);
      *granted = {lease.id, lease.ttl * kSecond};
    });
  });
  if (!world_.wait(10 * kSecond, [&] { return granted->id != 0; })) return world_.fail("no lease is granted");
  io::Nanos promised = cluster_->now();
  world_.wait(prng_.between(0, 3000) * kMillisecond, [] { return false; });

  Pause s = choose();
  std::string what = describe(s);
  bool may_change = may_elect(s);  // based on the current leader
  if (trace) std::fprintf(stderr, "%.6f trial: %s\n", static_cast<double>(cluster_->now()) / 1e9, what.c_str());
  begin(s);
  io::Nanos over = cluster_->now() + s.length;
  bool ended = world_.wait(60 * kSecond, [&] { return lease_is_gone(granted->id); });
  io::Nanos end = cluster_->now();
  // All members recognize the new leader once they are running again.
  if (!world_.wait(std::max<io::Nanos>(0, over - end) + 20 * kSecond, [this] { return settled(); }) ||
      starts() != before)
    return;  // a member exited because of earlier damage
  auto ms = [](io::Nanos t) { return std::to_string(t / kMillisecond) + " ms"; };
  if (!ended) return world_.fail("after " + what + " a lease did not expire");

  bool other = cluster_->node(leader_)->raft().term() != term;
  if (other && !may_change) return world_.fail(what + " caused an election");
  io::Nanos latest = promised + drifted(granted->ttl, 1);
  if (other) latest = over + kElectionsMax * election + drifted(granted->ttl + election, 1);
  latest = std::max(latest, over) + kEndsWithin;
  if (end > latest)
    return world_.fail("after " + what + " a lease of " + ms(granted->ttl) + " expired after " + ms(end - promised) +
                       "; expected at most " + ms(latest - promised));
  if (end < asked + drifted(granted->ttl, -1))
    world_.fail("after " + what + " a lease of " + ms(granted->ttl) + " expired after " + ms(end - asked));
}

// The leader answers the second call first: it validates changes later in an iteration.
void Trials::replies_out_of_order() {
  if (!settled()) return;
  auto fits = std::make_shared<std::optional<bool>>();
  cluster_->in_turn(members_[prng_.below(members_.size())], [fits](node::Node& node) {
    state::MemberChange unknown;
    unknown.kind = state::ChangeKind::kRemove;
    unknown.id = MemberId(1);
    node.membership().change(unknown, 0, [](const Status&, const state::MemberChange*) {});
    node.lessor().time_to_live(state::Caller::cluster(), INT64_MAX, false,
                               [fits](const Status& status, const node::LeaseTimeToLive* lease) {
                                 *fits = !status.is_ok() || (lease->ttl == -1 && lease->granted_ttl == 0);
                               });
  });
  if (world_.wait(20 * kSecond, [&] { return fits->has_value(); }) && !**fits)
    world_.fail("a lease that was never granted has a TTL");
}

void Trials::move_leader() {
  if (!settled()) return;
  const std::vector<uint64_t> before = starts();
  const MemberId to = cluster_->node(members_[prng_.below(members_.size())])->member_id();
  auto truthful = std::make_shared<std::optional<bool>>();
  cluster_->in_turn(leader_, [to, truthful](node::Node& node) {
    node.leadership().move_leader(
        to, [to, truthful, &node](const Status& status) { *truthful = !status.is_ok() || node.raft().leader() == to; });
  });
  if (!world_.wait(20 * kSecond, [&] { return truthful->has_value() || starts() != before; }))
    return world_.fail("MoveLeader did not complete");
  if (!truthful->value_or(true)) world_.fail("MoveLeader succeeds, but another member leads");
}

}  // namespace fairlead::sim
