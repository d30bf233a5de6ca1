#include "server/member/response_budget.h"

#include <gtest/gtest.h>

#include <deque>

#include "base/codec.h"
#include "server/io/sim/world.h"
#include "server/member/member.h"
#include "server/net/client.h"

namespace fairlead::server_member {
namespace {

constexpr const char* kAddress = "10.0.0.1:2379";
constexpr size_t kDataBytes = 3'000'000;
constexpr std::string_view kRangeJson = R"({"key":"AA==","range_end":"AA=="})";

// A gRPC call on a connection of its own.
struct Call : net::ClientCallHandler {
  void on_message(net::ClientCall&, Bytes message) override { response = message.to_string(); }
  void on_end(net::ClientCall&, const Status& end) override { status = end; }
  std::string response;
  Status status = internal_error("not ended");
  net::ClientCall* call = nullptr;
  std::unique_ptr<net::Client> client;
};

struct Shape {
  int keys;
  size_t cache_bytes;
};

std::string field(int number, std::string_view bytes) {
  std::string out(1, static_cast<char>(number << 3 | 2));
  put_lengthed(out, bytes);
  return out;
}

// The messages in one field of a message.
std::vector<std::string_view> fields(std::string_view message, uint64_t number) {
  std::vector<std::string_view> out;
  Reader in(message);
  while (!in.at_end()) {
    uint64_t tag = in.varint(), size = in.varint();
    std::string_view bytes = in.bytes((tag & 7) == 2 ? size : 0);
    if (tag >> 3 == number) out.push_back(bytes);
  }
  EXPECT_TRUE(in.ok());
  return out;
}

std::string all_keys(int limit = 0) {
  std::string request = field(1, "k") + field(2, "l") + char{3 << 3};
  put_varint(request, static_cast<uint64_t>(limit));
  return request;
}

std::string post_range() {
  return "POST /v3/kv/range HTTP/1.1\r\nHost: x\r\nContent-Length: " + std::to_string(kRangeJson.size()) + "\r\n\r\n" +
         std::string(kRangeJson);
}

class ResponseBudgetTest : public testing::TestWithParam<Shape> {
 protected:
  void SetUp() override {
    sim_.disk(host_).make_durable_dir("/vol");
    world_ = sim_.start_process(host_);
    Settings s;
    s.node.data_dir = "/vol/data";
    s.node.initial_cluster[s.node.name] = {"http://10.0.0.1:2380"};
    s.node.log_segment_bytes = 1 << 20;
    s.node.ballast_bytes = 0;
    s.node.checkpoint_tail_bytes = 64 << 10;
    s.node.value_cache_bytes = GetParam().cache_bytes;
    s.listeners.client.endpoints = {{kAddress}};
    s.responses = limits_;
    member_ = std::make_unique<Member>(world_, s);
    run([&] { ASSERT_TRUE(member_->start({}).is_ok()); }, 3 * io::kSecond);
    run(
        [&] {
          std::string value(kDataBytes / static_cast<size_t>(GetParam().keys), 'v');
          for (int i = 0; i < GetParam().keys; ++i)
            member_->node().propose(mvcc::PutRequest{"k" + std::to_string(i), value},
                                    [](const Status& put, const mvcc::ApplyResult*) { EXPECT_TRUE(put.is_ok()); });
        },
        3 * io::kSecond);
  }

  void run(const std::function<void()>& action, io::Nanos time = 500 * io::kMillisecond) {
    sim_.post(host_, action);
    sim_.run_for(time);
  }

  // Must be called on the event loop.
  Call& open(const std::string& method, std::string_view request, io::Nanos timeout = 0) {
    Call& c = calls_.emplace_back();
    c.client = std::make_unique<net::Client>(*world_.loop, world_.net->connect(kAddress), net::ClientOptions());
    c.call = &c.client->open("/etcdserverpb.KV/" + method, &c, {.timeout = timeout});
    c.call->send_message(Bytes::copy(request));
    c.call->half_close();
    return c;
  }

  Call& ask(const std::string& method, std::string_view request, io::Nanos timeout = 0) {
    run([&] { open(method, request, timeout); });
    return calls_.back();
  }

  void send(io::Stream& stream, std::string_view bytes) {
    run([&] {
      // The simulated socket may accept a partial write.
      for (size_t taken = 1; taken > 0 && !bytes.empty(); bytes.remove_prefix(taken))
        taken = stream.writev({&bytes, 1}).bytes;
    });
    EXPECT_EQ(bytes, "");
  }

  // Only take() reads from the returned stream.
  io::Stream& http(std::string_view request) {
    run([&] { streams_.push_back(world_.net->connect(kAddress)); }, 50 * io::kMillisecond);
    send(*streams_.back(), request);
    return *streams_.back();
  }

  std::string take(io::Stream& stream, size_t bytes_per_second, int seconds) {
    std::string all, buffer(bytes_per_second / 20, 0);
    for (int i = 0; i < 20 * seconds; ++i)
      run([&] { all.append(buffer, 0, stream.read(buffer).bytes); }, io::kSecond / 20);
    return all;
  }

  ResponseBudget::Stats stats() { return member_->node().reads().budget()->stats(); }

  void six_stalled_readers(const std::string& method, std::string_view request) {
    run([&] {
      for (int i = 0; i < 6; ++i) open(method, request).call->pause_input(true);
    });
    EXPECT_LT(member_->client_server().stats().queued_bytes, kDataBytes);
    EXPECT_EQ(stats().waiting, 5U);
    run(
        [&] {
          for (Call& c : calls_) c.call->pause_input(false);
        },
        3 * io::kSecond);
    for (Call& c : calls_) EXPECT_TRUE(c.status.is_ok() && c.response == calls_[0].response) << c.status.to_string();
    EXPECT_EQ(stats().bytes, 0U);
    EXPECT_EQ(member_->node().stats().cold_reads > 0, GetParam().cache_bytes < kDataBytes);
  }

  ResponseLimits limits_{.bytes_max = 1 << 20, .waiting_max = 5, .wait_max = 15 * io::kSecond};
  io::sim::SimWorld sim_{1};
  io::sim::HostId host_ = sim_.add_host("10.0.0.1");
  io::World world_;
  std::unique_ptr<Member> member_;
  std::deque<Call> calls_;
  std::vector<std::unique_ptr<io::Stream>> streams_;
};

// Read at once or in pages; from memory or from disk.
INSTANTIATE_TEST_SUITE_P(Shapes, ResponseBudgetTest,
                         testing::Values(Shape{100, 64 << 20}, Shape{100, 0}, Shape{1500, 64 << 20}, Shape{1500, 0}));

TEST_P(ResponseBudgetTest, RangesTakeTurns) {
  six_stalled_readers("Range", all_keys());
  EXPECT_EQ(std::ssize(fields(calls_[0].response, 2)), GetParam().keys);
}

TEST_P(ResponseBudgetTest, TransactionsTakeTurns) {
  six_stalled_readers("Txn", field(2, field(1, all_keys())) + field(2, field(1, all_keys(1))));
  std::vector<ptrdiff_t> keys;
  for (std::string_view op : fields(calls_[0].response, 3)) keys.push_back(std::ssize(fields(fields(op, 1).at(0), 2)));
  EXPECT_EQ(keys, (std::vector<ptrdiff_t>{GetParam().keys, 1}));
}

TEST_P(ResponseBudgetTest, AListOvertakesTheWaitingListsOfAnotherConnection) {
  std::vector<std::string> order;
  const auto list = [&](net::Client& client, const std::string& name) {
    client.unary("/etcdserverpb.KV/Range", Bytes::take(all_keys()),
                 [&order, name](const Status& status, const Bytes&) { order.push_back(status.is_ok() ? name : "?"); });
  };
  Call& stalled = ask("Range", all_keys(1));
  Call& heavy = ask("Range", all_keys(1));
  Call& light = ask("Range", all_keys(1));
  run([&] {
    stalled.call = &stalled.client->open("/etcdserverpb.KV/Range", &stalled);
    stalled.call->send_message(Bytes::take(all_keys()));
    stalled.call->half_close();
    stalled.call->pause_input(true);
  });
  for (int i = 0; i < 4; ++i) run([&] { list(*heavy.client, "heavy"); }, 50 * io::kMillisecond);
  run([&] { list(*light.client, "light"); });
  run([&] { stalled.call->pause_input(false); }, 3 * io::kSecond);
  EXPECT_EQ(std::ranges::count(order, "heavy"), 4);
  EXPECT_LE(std::ranges::find(order, "light") - order.begin(), 2);
}

TEST_P(ResponseBudgetTest, OnlyLargeReadsWait) {
  http(post_range());
  uint64_t fetched = member_->node().stats().cold_reads;
  ask("Range", all_keys());
  EXPECT_LT(member_->node().stats().cold_reads - fetched, static_cast<uint64_t>(GetParam().keys / 5));
  EXPECT_TRUE(ask("Range", all_keys(GetParam().keys / 13)).status.is_ok());
  std::string value(500'000, 'v');
  EXPECT_TRUE(ask("Put", field(1, "k") + field(2, value)).status.is_ok());
  EXPECT_GT(ask("Range", all_keys(1)).response.size(), value.size());
  std::string page = take(http("GET /metrics HTTP/1.1\r\nHost: x\r\n\r\n"), 4 << 20, 1);
  EXPECT_NE(page.find("\nfairlead_large_reads_waiting 1\n"), std::string::npos);
}

TEST_P(ResponseBudgetTest, SmallNewRecordsDoNotHideLargeOldOnes) {
  for (int i = 0; i < 20; ++i) ask("Put", field(1, "kz" + std::to_string(i)) + field(2, "v"));
  ask("Put", field(1, "z") + field(2, std::string(100'000, 'v')));  // causes a checkpoint
  http(post_range());
  uint64_t fetched = member_->node().stats().cold_reads;
  ask("Range", all_keys());
  EXPECT_EQ(stats().waiting, 1U);
  EXPECT_LT(member_->node().stats().cold_reads - fetched, static_cast<uint64_t>(GetParam().keys / 2));
}

TEST_P(ResponseBudgetTest, QueueIsBoundedAndForgetsEndedCalls) {
  http(post_range());
  run([&] {
    for (int i = 0; i < 5; ++i) open("Range", all_keys(), 2 * io::kSecond);
  });
  EXPECT_EQ(ask("Range", all_keys()).status.code(), Code::kResourceExhausted);
  run([&] { calls_[0].call->cancel(); });
  EXPECT_EQ(stats().waiting, 4U);
  sim_.run_for(io::kSecond);
  EXPECT_EQ(stats().waiting, 0U);
  EXPECT_EQ(stats().refused, 1U);
  run([&] { streams_.clear(); });
  EXPECT_EQ(stats().bytes, 0U);
}

TEST_P(ResponseBudgetTest, SlowReaderIsDroppedOnlyForAWaitingRead) {
  take(http(post_range()), 10'000, 20);
  EXPECT_GT(stats().bytes, kDataBytes / 2);
  EXPECT_TRUE(ask("Range", all_keys()).status.is_ok());
  EXPECT_EQ(stats().readers_dropped, 1U);
  EXPECT_EQ(stats().bytes, 0U);
}

TEST_P(ResponseBudgetTest, WaitBehindASteadyReaderEnds) {
  io::Stream& steady = http(post_range());
  Call& waiting = ask("Range", all_keys());
  take(steady, 120'000, 14);
  EXPECT_EQ(stats().waiting, 1U);
  take(steady, 120'000, 1);
  EXPECT_EQ(waiting.status.code(), Code::kResourceExhausted);
  EXPECT_EQ(stats().readers_dropped, 0U);
}

TEST_P(ResponseBudgetTest, PipelinedRequestFollowsALargeBody) {
  std::string text = take(http(post_range() + "GET /version HTTP/1.1\r\nHost: x\r\n\r\n"), 4 << 20, 3);
  std::string end = R"("count":")" + std::to_string(GetParam().keys) + "\"}\r\n0\r\n\r\nHTTP/1.1 200 OK";
  EXPECT_NE(text.find(end, kDataBytes / 3 * 4), std::string::npos);
  EXPECT_EQ(stats().bytes, 0U);
}

TEST_P(ResponseBudgetTest, ResponseOnAWebSocketCounts) {
  io::Stream& socket = http(
      "GET /v3/kv/range HTTP/1.1\r\nHost: x\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"
      "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n");
  send(socket, std::string{'\x81', static_cast<char>(0x80 | kRangeJson.size()), 0, 0, 0, 0}.append(kRangeJson));
  EXPECT_GT(stats().bytes, kDataBytes);
  EXPECT_TRUE(take(socket, 4 << 20, 3).ends_with(std::to_string(GetParam().keys) + "\"}"));
  EXPECT_EQ(stats().bytes, 0U);
}

TEST_P(ResponseBudgetTest, StopLetsWaitingReadsFinish) {
  http(post_range());
  Call& waiting = ask("Range", all_keys());
  run([&] { member_->stop("test"); }, kDrainMax + 3 * io::kSecond);
  EXPECT_EQ(waiting.status, Status());
  EXPECT_EQ(stats().bytes, 0U);
}

class LargeBudgetTest : public ResponseBudgetTest {
 protected:
  static constexpr size_t kResponses = node::kPagedRangesMax + 6;
  LargeBudgetTest() { limits_ = {.bytes_max = 2 * kResponses * kDataBytes}; }

  void occupy_all_cursors() {
    // More than a stream queues, so that it keeps its cursor.
    for (int i = 0; i < 6; ++i) ask("Put", field(1, "kz" + std::to_string(i)) + field(2, std::string(1'000'000, 'v')));
    run([&] {
      for (size_t i = 0; i < node::kPagedRangesMax; ++i) open("RangeStream", all_keys()).call->pause_input(true);
    });
  }
};
INSTANTIATE_TEST_SUITE_P(Paged, LargeBudgetTest, testing::Values(Shape{1500, 64 << 20}));

TEST_P(LargeBudgetTest, ARangeWaitsForACursor) {
  occupy_all_cursors();
  Call& waiting = ask("Range", all_keys());
  EXPECT_EQ(stats().waiting, 1U);
  EXPECT_TRUE(ask("Range", all_keys(1000)).status.is_ok()) << "it needs no cursor";
  run([&] { calls_[6].call->cancel(); }, 3 * io::kSecond);
  EXPECT_EQ(waiting.status, Status());
}

TEST_P(LargeBudgetTest, StreamsThatAreNotReadGiveUpTheirCursors) {
  occupy_all_cursors();
  Call& waiting = ask("Range", all_keys());
  EXPECT_EQ(stats().waiting, 1U);
  sim_.run_for(2 * node::kStreamPauseMax);
  EXPECT_EQ(stats().waiting, 0U);
  EXPECT_EQ(waiting.status, Status());
}

TEST_P(LargeBudgetTest, AStreamWaitsForACursor) {
  occupy_all_cursors();
  Call& canceled = ask("RangeStream", all_keys(50));
  Call& first = ask("RangeStream", all_keys(50));
  Call& second = ask("RangeStream", all_keys(50));
  ASSERT_EQ(stats().waiting, 3U);
  run([&] { canceled.call->cancel(); });
  EXPECT_EQ(stats().waiting, 2U);
  run([&] { calls_[6].call->cancel(); }, 3 * io::kSecond);
  EXPECT_EQ(first.status, Status());
  EXPECT_EQ(second.status, Status());
}

TEST_P(LargeBudgetTest, ReadsThatWaitedAreServedInStepsAndNoneIsRefused) {
  ResponseBudget::Reservation all;
  auto& budget = const_cast<node::ReadBudget&>(*member_->node().reads().budget());
  ASSERT_TRUE(budget.reserve(all, limits_.bytes_max));
  for (size_t i = 0; i < kResponses; ++i) ask("Range", all_keys());
  ASSERT_EQ(stats().waiting, kResponses);
  budget.release(all);
  for (int i = 0; i < 100 && stats().waiting == kResponses; ++i) sim_.run_for(io::kMillisecond / 10);
  EXPECT_GE(stats().waiting, kResponses - 2);
  sim_.run_for(10 * io::kSecond);
  for (const Call& c : calls_) EXPECT_EQ(c.status, Status());
}

}  // namespace
}  // namespace fairlead::server_member
