// Tests the --heartbeat-interval and --election-timeout advice in docs/limits.md with members at three distant sites.
#include <gtest/gtest.h>

#include "server/node/cluster_for_test.h"

namespace fairlead::node {
namespace {

using io::kMillisecond;
using io::kSecond;

constexpr io::Nanos kLossMax = 10 * kSecond;

struct Sites {
  io::Nanos round_trip, heartbeat, election;
};
void PrintTo(const Sites& s, std::ostream* out) {
  *out << s.round_trip / kMillisecond << " ms, " << s.heartbeat / kMillisecond << "/" << s.election / kMillisecond;
}

class Distance : public testing::TestWithParam<Sites> {
 protected:
  Distance()
      : cluster(3, [](size_t, Config& c) {
          c.heartbeat_interval = GetParam().heartbeat;
          c.election_timeout = GetParam().election;
        }) {
    // The one-way delay is half the round trip, plus jitter that models packet loss: one in 50 chunks takes ten times
    // as long, and one in 1,000 a hundred times.
    cluster.world().net_faults.distance = GetParam().round_trip / 2;
    cluster.world().net_faults.delay = 3 * kMillisecond;
    cluster.form();
  }
  uint64_t term() { return cluster.node(cluster.wait_for_leader()).status().term.value; }
  TestCluster cluster;
};

// A healthy cluster keeps its leader, and writes continue after the leader's site is lost.
TEST_P(Distance, TheLeaderStaysAndTheLossOfASiteIsSurvived) {
  uint64_t before = term();
  for (int i = 0; i < 600; ++i) {
    ASSERT_TRUE(cluster.put(static_cast<size_t>(i) % 3, "k", std::to_string(i)).is_ok()) << i;
    cluster.run_for(500 * kMillisecond);
  }
  EXPECT_EQ(term(), before) << "a leader was voted out in five quiet minutes";

  size_t lost = cluster.wait_for_leader(), other = (lost + 1) % 3, third = (lost + 2) % 3;
  cluster.isolate(lost, true);
  ASSERT_TRUE(
      cluster.wait([&] { return cluster.node(other).is_leader() || cluster.node(third).is_leader(); }, kLossMax));
  for (int i = 0; i < 20; ++i) ASSERT_TRUE(cluster.put(other, "after", std::to_string(i)).is_ok()) << i;

  cluster.isolate(lost, false);
  EXPECT_TRUE(cluster.wait([&] { return cluster.get_local(lost, "after") == "19"; }));
}

INSTANTIATE_TEST_SUITE_P(RoundTrip, Distance,
                         testing::Values(Sites{100 * kMillisecond, 100 * kMillisecond, 1000 * kMillisecond},
                                         Sites{200 * kMillisecond, 100 * kMillisecond, 1000 * kMillisecond},
                                         Sites{200 * kMillisecond, 200 * kMillisecond, 2000 * kMillisecond}));

}  // namespace
}  // namespace fairlead::node
