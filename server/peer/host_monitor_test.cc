#include "server/peer/host_monitor.h"

#include <gtest/gtest.h>

#include <functional>

namespace fairlead::peer {
namespace {

using io::kMillisecond;
using StateAt = std::function<io::AckState(io::Nanos)>;

constexpr io::Nanos kNever = -1;

// The peer was last heard at time 0. Returns the time at which it is suspected.
io::Nanos suspected_at(io::Nanos heartbeat_interval, const StateAt& state_at) {
  HostMonitor monitor(heartbeat_interval);
  for (io::Nanos now = monitor.first_check_after(); now < 10 * io::kSecond; now += monitor.check_interval()) {
    io::AckState state = state_at(now);
    state.has_unacknowledged_data &= now > monitor.first_check_after();  // The first ping follows the first check.
    if (monitor.check(now, state)) return now;
  }
  return kNever;
}

io::AckState lost_host(io::Nanos now) { return {.has_unacknowledged_data = true, .silence = now}; }

TEST(HostMonitor, SuspectsALostHostAfterTwoHeartbeatIntervals) {
  EXPECT_EQ(suspected_at(100 * kMillisecond, lost_host), 200 * kMillisecond);
  EXPECT_EQ(suspected_at(500 * kMillisecond, lost_host), 1000 * kMillisecond);
}

TEST(HostMonitor, WaitsLongerByTheRoundTrip) {
  const auto distant = [](io::Nanos now) {
    return io::AckState{.has_unacknowledged_data = true, .silence = now, .round_trip = 200 * kMillisecond};
  };
  EXPECT_EQ(suspected_at(100 * kMillisecond, distant), 400 * kMillisecond);
}

TEST(HostMonitor, ToleratesDelayedAcknowledgementsWithAShortHeartbeatInterval) {
  const auto delayed = [](io::Nanos now) { return lost_host(now % (50 * kMillisecond)); };
  EXPECT_EQ(suspected_at(10 * kMillisecond, delayed), kNever);
}

TEST(HostMonitor, IgnoresAClosedWindow) {
  const auto full = [](io::Nanos now) {
    return io::AckState{.has_unacknowledged_data = true, .window_closed = true, .silence = now};
  };
  EXPECT_EQ(suspected_at(100 * kMillisecond, full), kNever);
}

TEST(HostMonitor, DiscardsEvidenceFromItsOwnPause) {
  HostMonitor monitor(100 * kMillisecond);
  for (int ms : {120, 140, 600, 620, 640}) EXPECT_FALSE(monitor.check(ms * kMillisecond, lost_host(ms * kMillisecond)));
  EXPECT_TRUE(monitor.check(660 * kMillisecond, lost_host(660 * kMillisecond)));
}

TEST(SuspicionThreshold, DoublesTheLongestRecentOutageUpToTheElectionTimeout) {
  SuspicionThreshold threshold(io::kSecond);
  EXPECT_TRUE(threshold.is_reached(0, 0));
  threshold.on_outage_ended(0, 300 * kMillisecond);
  threshold.on_outage_ended(0, 200 * kMillisecond);
  EXPECT_FALSE(threshold.is_reached(0, 599 * kMillisecond));
  EXPECT_TRUE(threshold.is_reached(0, 600 * kMillisecond));
  threshold.on_outage_ended(0, 700 * kMillisecond);
  EXPECT_EQ(threshold.value(0), io::kSecond);
  EXPECT_FALSE(threshold.is_reached(0, 5 * io::kSecond));
}

TEST(SuspicionThreshold, ReturnsToTheDefaultOnlyAfterAPeriodWithoutAnyOutage) {
  SuspicionThreshold threshold(io::kSecond);
  threshold.on_outage_ended(0, 400 * kMillisecond);
  threshold.on_outage_ended(kOutageMemory - 1, 200 * kMillisecond);
  EXPECT_EQ(threshold.value(2 * kOutageMemory - 2), 800 * kMillisecond);
  EXPECT_EQ(threshold.value(2 * kOutageMemory - 1), 0);
  threshold.on_outage_ended(2 * kOutageMemory, 200 * kMillisecond);
  EXPECT_EQ(threshold.value(2 * kOutageMemory), 400 * kMillisecond);
}

}  // namespace
}  // namespace fairlead::peer
