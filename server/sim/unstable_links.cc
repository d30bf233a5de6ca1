#include "server/sim/unstable_links.h"

#include <iterator>
#include <string>

#include "server/sim/small_cluster.h"

namespace fairlead::sim {
namespace {

using io::kMillisecond;
using io::kSecond;

class UnstableLinkScenario : SmallCluster {
 public:
  UnstableLinkScenario(uint64_t seed, bool trace, SeedResult& result)
      : SmallCluster("unstable links", seed, config(), trace, result), prng_(seed ^ 0xF1A9) {}

  void run() {
    using S = UnstableLinkScenario;
    constexpr void (S::* kFaults[])() = {
        &S::flap_leaders_links,    &S::lose_machines, &S::send_on_slow_links, &S::forward_on_slow_links,
        &S::catch_up_on_slow_link, &S::abandon_lease, &S::renew_in_time,      &S::renew_late,
        &S::cancel_write};
    start_members();
    if (ok()) (this->*kFaults[prng_.below(std::size(kFaults))])();
    start_members();
    finish();
  }

 private:
  static constexpr int64_t kLease = 1;
  static constexpr io::Nanos kElection = 2 * kSecond;  // far above the slowest simulated sync
  static constexpr size_t kLargeBytes = 400'000;
  static constexpr int64_t kSlowBytesPerSecond = 80'000;  // A large message takes more than two election timeouts.

  static ClusterConfig config() {
    ClusterConfig c;
    c.election = kElection;
    c.taps_messages = false;
    c.log_keep_bytes = c.checkpoint_log_bytes = c.checkpoint_tail_bytes = 16 << 20;
    c.log_first_segment_bytes = c.log_segment_bytes = 2 << 20;
    return c;
  }

  void flap_leaders_links() {
    constexpr int64_t kTtl = 10;
    grant(kLease, kTtl);
    const Term before = term();
    const io::Nanos began = cluster_.now(), length = prng_.between(300, 600) * kMillisecond;
    for (io::Nanos pause = 4 * kSecond; ok() && cluster_.now() < began + 5 * peer::kOutageMemory / 2;) {
      ++result_.counters.partitions;
      isolate(leader_);
      cluster_.world().run_for(length);
      cluster_.world().heal_all_links();
      cluster_.world().run_for(pause - length);
      expect("no leader after a short outage", [this] { return settled(); });
      if (cluster_.now() < began + (2 * kTtl + 1) * kSecond) continue;
      if (has_lease()) fail("short outages kept an abandoned lease alive");
      pause = 30 * kSecond;
    }
    if (term().value > before.value + 2)
      fail("short outages caused " + std::to_string(term().value - before.value) + " elections");
    cluster_.world().run_for(peer::kOutageMemory);
    lose_leader("a lost machine was replaced late, long after the last short outage");
  }

  void lose_machines() {
    for (int i = 0; i < 3 && ok(); ++i) {
      lose_leader("a lost machine was replaced late, because another one had been lost and restarted");
      cluster_.world().run_for(2 * kElection);
    }
  }

  // Only the suspicion is timed, because the election also takes some syncs.
  void lose_leader(const char* otherwise) {
    const raft::FailoverStats& stats = cluster_.node(follower(0))->raft().failover().stats();
    cluster_.end(leader_, io::sim::End::kPowerCut);
    if (!wait(4 * config().heartbeat, [&, before = stats.started] { return stats.started > before; })) fail(otherwise);
    expect("a lost machine was not replaced", [this] { return cluster_.leader() >= 0; });
    start_members();
  }

  void send_on_slow_links() {
    cluster_.world().limit_bandwidth(cluster_.host(leader_), 2 * kSlowBytesPerSecond);
    expect_large_writes({leader_});
  }

  void forward_on_slow_links() {
    for (size_t i = 0; i < 2; ++i) cluster_.world().limit_bandwidth(cluster_.host(follower(i)), kSlowBytesPerSecond);
    expect_large_writes({follower(0), follower(1)});
  }

  void expect_large_writes(std::initializer_list<size_t> members) {
    ++result_.counters.slow_links;
    const Term before = term();
    for (const size_t member : members) write(member, kLargeBytes, track("a large write"));
    expect("a large write did not end", [this] { return pending_ == 0; });
    if (term() > before) fail("a large write on a slow link caused an election");
  }

  void catch_up_on_slow_link() {
    ++result_.counters.slow_links;
    const size_t member = follower(0);
    cluster_.end(member, io::sim::End::kKill);
    write(leader_, kLargeBytes, track("a large write"));
    expect("a large write did not end", [this] { return pending_ == 0; });
    const uint64_t before = cluster_.world().net_stats().bytes;
    cluster_.world().limit_bandwidth(cluster_.host(leader_), 10 * kSlowBytesPerSecond);
    cluster_.start(member);
    expect("a member did not catch up on a slow link", [this] { return settled(); });
    if (cluster_.world().net_stats().bytes - before > 2 * kLargeBytes) fail("a large entry was sent several times");
  }

  void abandon_lease() {
    const int64_t ttl = prng_.between(20, 60);
    const io::Nanos began = cluster_.now();
    grant(kLease, ttl);
    while (ok() && !wait(ttl * kSecond * 3 / 4, [this] { return !has_lease(); })) {
      if (cluster_.now() > began + 2 * ttl * kSecond) return fail("new leaders kept an abandoned lease alive");
      cluster_.end(leader_, io::sim::End::kKill);
      start_members();
    }
    if (cluster_.now() < began + ttl * kSecond) fail("a lease expired before its TTL had passed");
  }

  // The last renewal fails because there is no quorum. The leader has not noticed that when half of the TTL is over.
  void renew_in_time() {
    constexpr int64_t kTtl = 12;
    grant(kLease, kTtl);
    for (int i = 0; i < 4; ++i) renew_and_wait(kTtl * kSecond * 2 / 5);
    for (size_t m = 0; m < kMembers; ++m) isolate(m);
    cluster_.world().run_for(kTtl * kSecond);
    if (checkpoints() > 0) fail("a lease that was renewed in time got a checkpoint");
  }

  void renew_late() {
    constexpr int64_t kTtl = 8;
    grant(kLease, kTtl);
    for (int i = 0; i < 2 * mvcc::kCheckpointsPerLeaseMax; ++i) renew_and_wait(kTtl * kSecond * 2 / 3);
    if (checkpoints() > mvcc::kCheckpointsPerLeaseMax) fail("a lease got a checkpoint before every renewal");
  }

  void renew_and_wait(io::Nanos duration) {
    cluster_.in_turn(prng_.below(kMembers), [this, done = track("a renewal")](node::Node& node) {
      node.lessor().keep_alive(kLease, [this, done](const Status& status, int64_t ttl) {
        if (status.is_ok() && ttl == 0) fail("a lease expired although it was being renewed");
        done(status);
      });
    });
    cluster_.world().run_for(duration);
  }

  // The write waits for a leader, or for its retry after it was lost with its connection.
  void cancel_write() {
    const size_t member = follower(0);
    const int64_t revision = cluster_.node(leader_)->keyspace().revision();
    isolate(member);
    if (prng_.chance(0.5)) cluster_.world().run_for(kSecond);
    write(member, 0, [](const Status&) {});
    cluster_.world().run_for(kSecond);
    is_canceled_ = true;
    cluster_.world().reset_connections(cluster_.host(member), cluster_.host(leader_));
    start_members();
    cluster_.world().run_for(kSecond);
    if (cluster_.node(leader_)->keyspace().revision() != revision) fail("a canceled write was sent and applied");
  }

  void write(size_t member, size_t value_bytes, const node::Done& done) {
    cluster_.in_turn(member, [this, value_bytes, done](node::Node& node) {
      const std::string value(value_bytes, 'v');
      node.propose(
          mvcc::PutRequest{.key = "key", .value = value},
          [done](const Status& status, const mvcc::ApplyResult*) { done(status); }, [this] { return !is_canceled_; });
    });
  }

  bool has_lease() { return cluster_.node(leader_)->keyspace().lease(kLease).has_value(); }
  uint64_t checkpoints() { return cluster_.node(leader_)->stats().lease_checkpoints; }

  io::sim::Prng prng_;
  bool is_canceled_ = false;
};

}  // namespace

void run_unstable_link_scenario(uint64_t seed, bool trace, SeedResult& result) {
  UnstableLinkScenario(seed, trace, result).run();
}

}  // namespace fairlead::sim
