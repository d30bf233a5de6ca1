#include "server/gateway/watch_lines.h"

#include <gtest/gtest.h>

#include "proto/rpc.pb.h"
#include "server/gateway/proto_json.h"
#include "server/net/test_world.h"

namespace fairlead::gateway {
namespace {

Bytes head(int64_t watch_id, bool fragment = false) {
  etcdserverpb::WatchResponse response;
  response.mutable_header()->set_revision(7);
  response.set_watch_id(watch_id);
  response.set_fragment(fragment);
  return Bytes::copy(response.SerializeAsString());
}

Bytes event(int number, size_t value_bytes) {
  etcdserverpb::WatchResponse response;
  mvccpb::Event& e = *response.add_events();
  e.mutable_kv()->set_key("key" + std::to_string(number));
  if (number % 2 == 1) e.set_type(mvccpb::Event::DELETE);
  (number % 2 == 1 ? e.mutable_prev_kv() : e.mutable_kv())->set_value(std::string(value_bytes, '\xfe'));
  return Bytes::copy(response.SerializeAsString());
}

std::string general_line(const Bytes& first, const std::vector<Bytes>& events) {
  std::string whole = first.to_string();
  for (const Bytes& part : events) whole += part.view();
  etcdserverpb::WatchResponse response;
  EXPECT_TRUE(response.ParseFromString(whole));
  return "{\"result\":" + to_json(response) + "}\n";
}

struct WatchLinesTest : testing::Test {
  net::test::TestLoop loop;
  WatchLines lines{loop};
};

TEST_F(WatchLinesTest, EqualTheGeneralPath) {
  Bytes a = event(0, 0), b = event(1, 10), c = event(2, 40'000);
  const std::vector<std::vector<Bytes>> selections = {{}, {a}, {b}, {a, b}, {b, a}, {a, b, c}};
  for (const Bytes& first : {Bytes(), head(0), head(5), head(5, true), head(0)})
    for (const std::vector<Bytes>& events : selections)
      EXPECT_EQ(lines.line(first, events).view(), general_line(first, events));
  EXPECT_EQ(lines.events_encoded(), 3u);
}

TEST_F(WatchLinesTest, EqualResponsesShareTheirLine) {
  std::vector<Bytes> events = {event(0, 40'000)};
  Bytes first = lines.line(head(0), events);
  for (int i = 0; i < 100; ++i) EXPECT_TRUE(lines.line(head(0), events).data() == first.data());
}

TEST_F(WatchLinesTest, ManyWatchIdsDoNotDisplaceTheEvent) {
  std::vector<Bytes> events = {event(0, 400'000)};
  for (int id = 0; id < 100; ++id) {
    lines.line(head(id), events);
    loop.advance(1);
    EXPECT_LE(lines.held_bytes(), 2 * kWatchTableBytesMax);
  }
  EXPECT_EQ(lines.events_encoded(), 1u);
}

TEST_F(WatchLinesTest, ANewEventIsNotTakenForOneThatWasFreed) {
  for (int i = 0; i < 300; ++i) {
    std::vector<Bytes> events = {event(i, 30'000)};
    ASSERT_TRUE(lines.line(head(0), events).view() == general_line(head(0), events)) << i;
    loop.advance(1);
  }
}

TEST_F(WatchLinesTest, ABatchAboveTheBoundSharesWhatFits) {
  std::vector<Bytes> events;
  for (int i = 0; i < 10; ++i) events.push_back(event(i, kWatchTableBytesMax / 20));  // eight fit with their text
  for (int i = 0; i < 2; ++i) EXPECT_TRUE(lines.line(head(0), events).view() == general_line(head(0), events));
  EXPECT_EQ(lines.events_encoded(), 12u);
  EXPECT_LE(lines.held_bytes(), kWatchTableBytesMax);
}

TEST_F(WatchLinesTest, ReleaseTheirMemory) {
  for (int i = 0; i < 2; ++i) {
    lines.line(head(0), std::vector{event(i, 100)});
    EXPECT_GT(lines.held_bytes(), 0u);
    loop.advance(kWatchLinesTtl);
    EXPECT_EQ(lines.held_bytes(), 0u);
    EXPECT_EQ(loop.timers(), 0u);
  }
}

}  // namespace
}  // namespace fairlead::gateway
