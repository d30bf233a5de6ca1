#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "server/io/sim/world.h"
#include "server/node/fair_queue.h"
#include "server/node/write_window.h"

namespace fairlead::node {
namespace {

std::string drain(FairQueue<char>& queue) {
  std::string order;
  while (!queue.empty()) {
    const char next = queue.front();
    order += queue.pop();
    EXPECT_EQ(order.back(), next);
  }
  return order;
}

TEST(FairQueue, MoreConnectionsDoNotGiveAUserOrAnAddressALargerShare) {
  FairQueue<char> queue;
  for (uint64_t connection = 0; connection < 4; ++connection) queue.push({1, 1, connection}, 1, 'a');
  for (int i = 0; i < 2; ++i) queue.push({1, 2, 0}, 1, 'b');
  for (int i = 0; i < 4; ++i) queue.push({2, 1, 0}, 1, 'c');
  EXPECT_EQ(drain(queue), "acbcacbcaa");
}

TEST(FairQueue, SharesByCostAndKeepsAConnectionsOrder) {
  FairQueue<char> queue;
  for (const char item : {'A', 'B'}) queue.push({0, 0, 1}, 25, item);
  for (const char item : {'b', 'c', 'd', 'e', 'f', 'g'}) queue.push({0, 0, 2}, 10, item);
  queue.push({0, 0, 2}, 10, 'a', FairQueue<char>::Place::kFirst);
  EXPECT_EQ(drain(queue), "abAcdBefg");
}

TEST(FairQueue, ATurnLastsForTheQuantumAndSharesStayEqual) {
  FairQueue<char> queue(30);
  for (int i = 0; i < 7; ++i) queue.push({0, 0, 1}, 10, 'a');
  for (int i = 0; i < 2; ++i) queue.push({0, 0, 2}, 60, 'B');
  for (int i = 0; i < 7; ++i) queue.push({0, 0, 3}, 10, 'c');
  EXPECT_EQ(drain(queue), "aaacccaaacccBacB");
}

TEST(FairQueue, NewConnectionsDoNotStarveAnOldOne) {
  FairQueue<char> queue;
  queue.push({0, 0, 0}, 100, 'A');
  std::string order;
  for (uint64_t connection = 1; connection <= 10; ++connection) {
    queue.push({0, 0, connection}, 10, 'n');
    order += queue.pop();
  }
  EXPECT_EQ(order.back(), 'A');
}

TEST(FairQueue, ExtractsItems) {
  FairQueue<char> queue;
  queue.push({1, 1, 1}, 1, 'x');
  queue.push({2, 1, 1}, 1, 'x');
  queue.push({2, 1, 1}, 1, 'a');
  std::vector<char> extracted;
  queue.extract_if([](char item) { return item == 'x'; }, extracted);
  EXPECT_EQ(extracted.size(), 2U);
  EXPECT_EQ(drain(queue), "a");
}

// Models a log that takes 10 µs for each write, in order, and commits it `round_trip` later.
class WriteWindowTest : public testing::TestWithParam<io::Nanos> {
 protected:
  static constexpr io::Nanos kWriteTime = 10'000, kTimeout = 7 * io::kSecond;

  void write(const ClientId& client, const WriteWindow::Resume& done) {
    if (window.busy()) window.count_request(client, 0);
    const WriteWindow::Resume begin = [this, done](const Status& status) {
      if (!status.is_ok()) return done(status);
      batches += std::exchange(last_began_at, loop.now()) != loop.now();
      log_free_at = std::max(log_free_at, loop.now()) + kWriteTime;
      loop.add_timer(log_free_at + GetParam(), [this, done, ticket = window.begin_write(0)] {
        window.end_write(ticket);
        done(Status());
      });
    };
    window.is_open() ? begin(Status()) : window.wait(client, {}, nullptr, begin);
  }
  void flood(uint64_t connection) {
    write({0, 0, connection}, [this, connection](const Status& status) {
      ++(status.is_ok() ? flood_writes : timeouts);
      if (status.is_ok()) flood(connection);
    });
  }
  void start_flood() {
    for (uint64_t i = 0; i < 20'000; ++i) flood(1 + i % 4);
  }
  io::Nanos longest_light_write(int count) {
    longest = 0;
    for (int i = 0; i < count; ++i) {
      write({0, 0, 0}, [this, since = loop.now()](const Status&) { longest = std::max(longest, loop.now() - since); });
      world.run_for(50 * io::kMillisecond);
    }
    return longest;
  }

  io::sim::SimWorld world{1};
  io::Loop& loop = *world.start_process(world.add_host("10.0.0.1")).loop;
  WriteWindow window{loop, kTimeout};
  io::Nanos log_free_at = 0, last_began_at = 0, longest = 0;
  int flood_writes = 0, timeouts = 0, batches = 0;
};
INSTANTIATE_TEST_SUITE_P(RoundTrips, WriteWindowTest, testing::Values(io::kMillisecond, 20 * io::kMillisecond));

TEST_P(WriteWindowTest, EqualClientsAreNotLimited) {
  start_flood();
  for (int i = 0; i < 10; ++i) {
    world.run_for(100 * io::kMillisecond);
    EXPECT_EQ(window.waiting(), 0U);
  }
}

TEST_P(WriteWindowTest, ALightClientOvertakesAFloodThatKeepsItsThroughput) {
  start_flood();
  EXPECT_GT(longest_light_write(40), 150 * io::kMillisecond);  // before the window applies
  flood_writes = 0;
  EXPECT_LT(longest_light_write(60), std::max(3 * GetParam(), GetParam() + 10 * io::kMillisecond));
  EXPECT_GT(flood_writes, 0.8 * 3 * io::kSecond / kWriteTime);
  EXPECT_EQ(timeouts, 0);
}

TEST_P(WriteWindowTest, ASlowPhaseOfTheDiskDoesNotWidenTheWindow) {
  start_flood();
  longest_light_write(42);
  for (int i = 0; i < 20; ++i) {
    log_free_at = std::max(log_free_at, loop.now()) + 40 * io::kMillisecond;
    world.run_for(40 * io::kMillisecond);
  }
  longest_light_write(4);
  EXPECT_LT(longest_light_write(20), std::max(3 * GetParam(), GetParam() + 5 * io::kMillisecond));
}

TEST_P(WriteWindowTest, WaitingWritesResumeInLargeBatches) {
  start_flood();
  longest_light_write(20);
  batches = flood_writes = 0;
  longest_light_write(20);
  EXPECT_GT(flood_writes / batches, kWriteWindowMin / kWriteOverheadBytes / 4);
}

TEST_P(WriteWindowTest, ABurstOfAHeavyConnectionDoesNotKeepALightClientFromOvertaking) {
  const auto send_bursts = [this] {
    for (uint64_t i = 0; i < 1000; ++i) write({0, 0, 1 + i / 500}, [](const Status&) {});
  };
  for (int i = 0; i < 2; ++i) {
    send_bursts();
    longest_light_write(1);
    world.run_for(500 * io::kMillisecond);
  }
  send_bursts();
  const size_t waiting = window.waiting();
  EXPECT_GT(waiting, 500U);
  write({0, 0, 0}, [](const Status&) {});
  EXPECT_EQ(window.waiting(), waiting);
}

TEST_P(WriteWindowTest, OvertakingWritesDoNotStarveTheQueue) {
  start_flood();
  longest_light_write(20);
  // These writes never end, as if each one were replaced at once.
  const std::string request(16 << 10, 'x');
  for (uint64_t connection = 10; connection < 40; ++connection)
    window.wait({0, 0, connection}, request, nullptr, [&](const Status&) { window.begin_write(request.size()); });
  longest_light_write(60);
  flood_writes = 0;
  longest_light_write(10);
  EXPECT_GT(flood_writes, 0);
}

TEST_P(WriteWindowTest, WaitingWritesTimeOutAfterAStall) {
  start_flood();
  longest_light_write(20);
  log_free_at += kTimeout;
  world.run_for(kTimeout + io::kSecond);
  EXPECT_GT(timeouts, 10'000);
  EXPECT_EQ(window.waiting(), 0U);
}

TEST_P(WriteWindowTest, TheQueueIsBounded) {
  start_flood();
  longest_light_write(20);
  for (size_t i = 0; i < kWaitingWritesMax; ++i) flood(1);
  world.run_for(io::kMillisecond);
  EXPECT_LE(window.waiting(), kWaitingWritesMax + 100);  // Writes of the current iteration are still queued.
  EXPECT_GT(window.waiting(), kWaitingWritesMax / 2);
}

}  // namespace
}  // namespace fairlead::node
