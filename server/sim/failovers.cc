#include "server/sim/failovers.h"

#include <iterator>
#include <string>

#include "server/sim/small_cluster.h"

namespace fairlead::sim {
namespace {

using io::kMillisecond;
using io::kSecond;

class FailoverScenario : SmallCluster {
 public:
  FailoverScenario(uint64_t seed, bool trace, SeedResult& result)
      : SmallCluster("failover", seed, config(seed), trace, result), prng_(seed ^ 0xFA110), config_(config(seed)) {}

  void run(uint64_t seed) {
    using S = FailoverScenario;
    constexpr void (S::* kFaults[])() = {&S::kill_leader,   &S::lose_leader,          &S::break_link,
                                         &S::flap_follower, &S::flap_leaders,         &S::renew_on_deposed_leader,
                                         &S::pause_leader,  &S::pause_distant_leader, &S::fill_leaders_windows};
    form();
    if (ok()) (this->*kFaults[seed % std::size(kFaults)])();
    start_members();
    if (ok() && cluster_.node(leader_)->keyspace().revision() != 1 + writes_) fail("a write was lost or applied twice");
    finish();
  }

 private:
  static constexpr int64_t kLongLease = 1, kShortLease = 2, kShortTtl = 8;

  static ClusterConfig config(uint64_t seed) {
    ClusterConfig c;
    c.election = io::sim::Prng(seed ^ 0xFA110).between(2, 5) * kSecond;  // far above the slowest simulated sync
    return c;
  }

  void form() {
    start_members();
    grant(kLongLease, 3600);
    if (!ok()) return;
    const MemberId to = cluster_.node(prng_.below(kMembers))->member_id();
    cluster_.in_turn(leader_,
                     [to, done = track("MoveLeader")](node::Node& node) { node.leadership().move_leader(to, done); });
    cluster_.world().run_for(kSecond);
    expect("leadership did not move", [this] { return pending_ == 0 && settled(); });
  }

  void kill_leader() {
    send_requests(follower(0));
    send_requests(follower(1));
    const Term before = term();
    cluster_.end(leader_, io::sim::End::kKill);
    if (prng_.chance(0.5)) cluster_.start(leader_);
    if (!wait(before_timeout(), [&] { return pending_ == 0 && cluster_.leader() >= 0 && term() > before; }))
      fail("a killed leader was not replaced before the election timeout");
  }

  void lose_leader() {
    if (prng_.chance(0.5)) send_requests(follower(prng_.below(2)));
    const Term before = term();
    cluster_.end(leader_, io::sim::End::kPowerCut);
    if (!wait(before_timeout(), [&] { return pending_ == 0 && cluster_.leader() >= 0 && term() > before; }))
      fail("a leader on a lost machine was not replaced before the election timeout");
  }

  void pause_leader() {
    cluster_.world().pause(cluster_.host(leader_), before_timeout());
    expect_same_leader("a paused leader was replaced before the election timeout");
  }

  // The distance grows in steps, because a sudden long delay looks like an outage.
  void pause_distant_leader() {
    for (int step = 0; step < 15; ++step) {
      cluster_.world().net_faults.distance += 10 * kMillisecond;
      cluster_.world().run_for(200 * kMillisecond);
    }
    pause_leader();
    cluster_.world().net_faults.distance = 0;
  }

  void fill_leaders_windows() {
    cluster_.world().net_faults.window_bytes = 4096;
    cluster_.world().pause(cluster_.host(leader_), before_timeout());
    for (size_t i = 0; i < 2; ++i) send_requests(follower(i), 2 * cluster_.world().net_faults.window_bytes);
    expect_same_leader("a paused leader with full receive windows was replaced before the election timeout");
  }

  void expect_same_leader(const char* otherwise) {
    if (wait(before_timeout(), [this, before = term()] { return term() > before; })) fail(otherwise);
  }

  void break_link() {
    const Term before = term();
    const size_t member = follower(prng_.below(2));
    if (prng_.chance(0.5)) send_requests(member);
    if (prng_.chance(0.5)) {
      cluster_.world().reject_connections(cluster_.host(member), cluster_.host(leader_));
    } else {
      set_link(member, leader_, false);
    }
    if (wait(2 * config_.election, [&] { return term() > before; })) fail("one broken link deposed a live leader");
  }

  void flap_follower() {
    const Term before = term();
    const size_t member = follower(prng_.below(2));
    for (int i = 0; i < 10; ++i) {
      if (prng_.chance(0.5)) send_requests(member);
      cluster_.world().reset_connections(cluster_.host(member), cluster_.host(leader_));
      if (prng_.chance(0.5)) reset_all(member);
      cluster_.world().run_for(prng_.between(1, 200) * kMillisecond);
    }
    if (term() > before) return fail("a flapping follower deposed a live leader");
    cluster_.world().run_for(kSecond);
    expect("the follower did not reconnect", [this] { return settled(); });
    if (ok()) kill_leader();  // the flapping must not have used up the rate limit
  }

  void flap_leaders() {
    size_t changes = 0;
    for (const io::Nanos end = cluster_.now() + raft::kFailoverTimeouts * config_.election;
         ok() && cluster_.now() < end;) {
      const size_t before = leader_;
      send_requests(prng_.below(kMembers));
      reset_all(leader_);
      cluster_.world().run_for(100 * kMillisecond);
      expect("no leader after a reset", [this] { return settled(); });
      changes += leader_ != before;
    }
    // Each election counts at least toward its winner's limit.
    if (changes > kMembers * (raft::kFailoverBurst + 1))
      fail("resets deposed " + std::to_string(changes) + " live leaders within one period of the rate limit");
  }

  // The followers confirm the leader's read barrier, and elect a successor before the leader reads their replies.
  void renew_on_deposed_leader() {
    grant(kShortLease, kShortTtl);
    const io::Nanos pause = config_.election * prng_.between(40, 130) / 100;
    cluster_.in_turn(leader_, [this, pause](node::Node& node) {
      node.lessor().keep_alive(kShortLease, [this, &node](const Status& status, int64_t ttl) {
        if (!status.is_ok() || ttl == 0) return;
        renewed_at_ = cluster_.now();
        result_.counters.late_renewals += node.raft().term() < term();
      });
      cluster_.world().pause(cluster_.host(leader_), pause);
    });
    cluster_.world().run_for(20 * kMillisecond);
    for (size_t i = 0; i < 2; ++i)
      cluster_.world().reject_connections(cluster_.host(follower(i)), cluster_.host(leader_));
    expect("a lease did not expire", [this] { return !cluster_.node(follower(0))->keyspace().lease(kShortLease); });
    const io::Nanos lasted = cluster_.now() - renewed_at_;
    if (lasted < kShortTtl * kSecond)
      fail("a lease of " + std::to_string(kShortTtl) + " s expired " + std::to_string(lasted / kMillisecond) +
           " ms after a renewal");
  }

  // Returns while the requests are at a random stage.
  void send_requests(size_t member, size_t value_bytes = 0) {
    ++writes_;
    cluster_.in_turn(member, [this, value_bytes, written = track("a write")](node::Node& node) {
      const std::string value(value_bytes, 'v');
      mvcc::PutRequest put;
      put.key = "key";
      put.value = value;
      node.propose(put, [written](const Status& status, const mvcc::ApplyResult*) { written(status); });
      node.barrier().wait(track("a read"));
      node.lessor().keep_alive(kLongLease,
                               [done = track("a renewal")](const Status& status, int64_t) { done(status); });
    });
    cluster_.world().run_for(prng_.between(0, 1500) * io::kMicrosecond);
  }

  void reset_all(size_t member) {
    for (size_t other = 0; other < kMembers; ++other)
      if (other != member) cluster_.world().reset_connections(cluster_.host(member), cluster_.host(other));
  }

  io::Nanos before_timeout() const { return config_.election - 4 * config_.heartbeat; }

  io::sim::Prng prng_;
  const ClusterConfig config_;
  int64_t writes_ = 0;
  io::Nanos renewed_at_ = 0;
};

}  // namespace

void run_failover_scenario(uint64_t seed, bool trace, SeedResult& result) {
  FailoverScenario(seed, trace, result).run(seed);
}

}  // namespace fairlead::sim
