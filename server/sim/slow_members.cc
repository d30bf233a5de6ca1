#include "server/sim/slow_members.h"

#include <array>
#include <functional>
#include <string>

#include "server/sim/small_cluster.h"

namespace fairlead::sim {
namespace {

using io::kMillisecond;
using io::kSecond;

class SlowMemberScenario : SmallCluster {
 public:
  SlowMemberScenario(uint64_t seed, bool trace, SeedResult& result)
      : SmallCluster("slow members", seed, config(), trace, result), prng_(seed ^ 0x510E) {
    cluster_.background_delay = [this](size_t member) { return delays_[member]; };
    cluster_.adjust = [](size_t, node::Config& config) {
      config.recent_entries_bytes = kUnappliedBytesMax;
      config.memory_bytes = 32 * kUnappliedBytesMax;
      config.checkpoint_tail_bytes = kUnappliedBytesMax / 2;
    };
  }

  void run() {
    start_members();
    grant(kRenewedLease, kTtl);
    grant(kAbandonedLease, kTtl);
    if (ok()) prng_.chance(0.5) ? slow_down_leader() : slow_down_all();
    delays_ = {};
    load_until(cluster_.now() + 10 * kSecond, 0);
    expect("the cluster did not recover", [this] { return settled(); });
    finish();
  }

 private:
  static constexpr int64_t kRenewedLease = 1, kAbandonedLease = 2, kTtl = 4;
  static constexpr size_t kValueBytes = 96 << 10, kUnappliedBytesMax = 1 << 20;

  static ClusterConfig config() {
    ClusterConfig c;
    c.election = 2 * kSecond;  // far above the slowest simulated sync
    c.heartbeat = 200 * kMillisecond;
    c.log_keep_bytes = 16 << 20;
    c.log_first_segment_bytes = c.log_segment_bytes = 2 << 20;
    c.checkpoint_log_bytes = 4 << 20;
    return c;
  }

  void slow_down_leader() {
    const auto slow = static_cast<size_t>(cluster_.leader());
    delays_[slow] = prng_.between(5, 8) * kSecond;
    const auto has_handed_over = [&] { return !cluster_.node(slow)->raft().is_leader(); };
    // The followers answer their clients promptly, so only the leader can slow this load down.
    load_until(cluster_.now() + 15 * kSecond, 8, has_handed_over);
    if (ok() && !has_handed_over()) fail("a slow leader did not hand over to a prompt follower");
    load_until(cluster_.now() + 8 * kSecond, 1);
  }

  void slow_down_all() {
    delays_.fill(prng_.between(5, 6) * kSecond);
    const Term before = cluster_.node(0)->raft().term();
    load_until(cluster_.now() + 30 * kSecond, 1);
    if (ok() && cluster_.node(0)->raft().term().value > before.value + 2) fail("slow members passed leadership around");
    if (ok() && cluster_.node(0)->keyspace().lease(kAbandonedLease)) {
      load_until(cluster_.now() + 120 * kSecond, 1,
                 [this] { return !cluster_.node(0)->keyspace().lease(kAbandonedLease); });
      if (ok() && cluster_.node(0)->keyspace().lease(kAbandonedLease))
        fail("an abandoned lease did not expire under load");
    }
  }

  // One client writes through every member in turn. Another one renews its lease again a second after each response.
  void load_until(io::Nanos end, int writes_per_step, const std::function<bool()>& done = [] { return false; }) {
    for (; ok() && cluster_.now() < end && !done(); cluster_.world().run_for(200 * kMillisecond)) {
      for (int i = 0; i < writes_per_step; ++i) write();
      if (!is_renewing_ && cluster_.now() >= next_renewal_) renew();
      for (size_t m = 0; m < kMembers; ++m) check(*cluster_.node(m));
    }
  }

  void write() {
    cluster_.in_turn(prng_.below(kMembers), [](node::Node& node) {
      const std::string value(kValueBytes, 'v');
      node.propose(mvcc::PutRequest{.key = "key", .value = value}, [](const Status&, const mvcc::ApplyResult*) {});
    });
  }

  void renew() {
    is_renewing_ = true;
    cluster_.in_turn(prng_.below(kMembers), [this](node::Node& node) {
      node.lessor().keep_alive(kRenewedLease, [this](const Status& status, int64_t ttl) {
        if (status.is_ok() && ttl == 0) fail("a lease expired although it was being renewed");
        is_renewing_ = false;
        next_renewal_ = cluster_.now() + (status.is_ok() ? kSecond : 0);
      });
    });
  }

  // A leader may have accepted one limit's worth of uncommitted entries before those were committed.
  void check(const node::Node& node) {
    const uint64_t unapplied = node.raft().commit().value - node.applied().value;
    if (node.raft().is_leader() && unapplied > 3 * kUnappliedBytesMax / kValueBytes)
      fail("a leader holds " + std::to_string(unapplied) + " unapplied entries");
  }

  io::sim::Prng prng_;
  std::array<io::Nanos, kMembers> delays_{};
  bool is_renewing_ = false;
  io::Nanos next_renewal_ = 0;
};

}  // namespace

void run_slow_member_scenario(uint64_t seed, bool trace, SeedResult& result) {
  SlowMemberScenario(seed, trace, result).run();
}

}  // namespace fairlead::sim
