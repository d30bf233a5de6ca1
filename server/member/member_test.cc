#include "server/member/member.h"

#include <gtest/gtest.h>

#include <optional>

#include "server/io/sim/world.h"
#include "server/net/client.h"

namespace fairlead::server_member {
namespace {

constexpr const char* kClientAddress = "10.0.0.1:2379";
constexpr const char* kPeerAddress = "10.0.0.1:2380";

struct Watch : net::ClientCallHandler {
  void on_message(net::ClientCall&, Bytes) override { created = true; }
  void on_end(net::ClientCall&, const Status& status) override { end = status; }
  bool created = false;
  std::optional<Status> end;
};

class MemberTest : public testing::Test {
 protected:
  MemberTest() {
    sim_.disk(host_).make_durable_dir("/vol");
    world_ = sim_.start_process(host_);
    settings_.node.name = "m1";
    settings_.node.data_dir = "/vol/data";
    settings_.node.initial_cluster["m1"] = {std::string("http://") + kPeerAddress};
    settings_.node.advertise_client_urls = {std::string("http://") + kClientAddress};
    settings_.node.log_first_segment_bytes = settings_.node.log_segment_bytes = 64 << 10;
    settings_.node.free_space_floor_bytes = settings_.node.ballast_bytes = 0;
    settings_.listeners.peer.endpoints = {{kPeerAddress}};
    settings_.listeners.client.endpoints = {{kClientAddress}};
  }

  bool wait(const std::function<bool()>& condition) {
    for (io::Nanos end = sim_.now() + 10 * io::kSecond; !condition() && sim_.now() < end;)
      sim_.run_for(io::kMillisecond);
    return condition();
  }

  void on_loop(const std::function<void()>& action) {
    bool ran = false;
    sim_.post(host_, [&] {
      action();
      ran = true;
    });
    ASSERT_TRUE(wait([&] { return ran; }));
  }

  Status start() {
    member_ = std::make_unique<Member>(world_, settings_);
    Status status;
    on_loop([&] {
      status = member_->start({.on_ready = [this](const Status& s) { ready_ = s; },
                               .on_fatal = [](const Status& why) { ADD_FAILURE() << why.to_string(); },
                               .on_stopping = [this](std::string_view reason) { reasons_.emplace_back(reason); },
                               .on_stopped = [this] { ++stopped_; }});
    });
    return status;
  }

  bool start_serving() {
    return start().is_ok() && wait([&] { return ready_.has_value(); }) && ready_->is_ok();
  }

  void stop(std::string_view reason = "test") {
    on_loop([&] { member_->stop(reason); });
  }

  bool open_watch() {
    on_loop([&] {
      client_ = std::make_unique<net::Client>(*world_.loop, world_.net->connect(kClientAddress), net::ClientOptions());
      // create_request { key: "k" }
      client_->open("/etcdserverpb.Watch/Watch", &watch_).send_message(Bytes::copy("\x0a\x03\x0a\x01k"));
    });
    return wait([&] { return watch_.created; });
  }

  void begin_put() {  // Its request never arrives.
    on_loop([&] { client_->open("/etcdserverpb.KV/Put", &put_); });
    sim_.run_for(io::kSecond);
  }

  Result<std::unique_ptr<io::Listener>> occupy(const char* address) {
    return world_.net->listen(address, [](auto) {});
  }
  bool is_free(const char* address) { return occupy(address).is_ok(); }

  io::sim::SimWorld sim_{1};
  io::sim::HostId host_ = sim_.add_host("10.0.0.1");
  io::World world_;
  Settings settings_;
  std::optional<Status> ready_;
  std::vector<std::string> reasons_;
  int stopped_ = 0;
  std::unique_ptr<Member> member_;
  Watch watch_, put_;
  std::unique_ptr<net::Client> client_;
  io::Stream* stream_ = nullptr;  // of client_
};

TEST_F(MemberTest, PeerPortInUseFailsTheStart) {
  auto other = occupy(kPeerAddress);
  Status status = start();
  EXPECT_TRUE(status.message().starts_with("--listen-peer-urls: cannot listen on 10.0.0.1:2380: "));
  stop();
  EXPECT_EQ(stopped_, 1);
}

TEST_F(MemberTest, ClientPortInUseIsReportedOncePublished) {
  auto other = occupy(kClientAddress);
  ASSERT_TRUE(start().is_ok());
  ASSERT_TRUE(wait([&] { return ready_.has_value(); }));
  EXPECT_TRUE(
      ready_.value_or(Status()).message().starts_with("--listen-client-urls: cannot listen on 10.0.0.1:2379: "));
}

TEST_F(MemberTest, CheckFindsAnAddressInTwoFlagsAndKeepsNone) {
  EXPECT_TRUE(check_addresses(*world_.net, settings_.listeners).is_ok());
  settings_.listeners.metrics.endpoints = {{kClientAddress}};
  EXPECT_TRUE(check_addresses(*world_.net, settings_.listeners).message().starts_with("--listen-metrics-urls: "));
  EXPECT_TRUE(is_free(kClientAddress));
}

TEST_F(MemberTest, StopsBeforeItIsPublished) {
  sim_.add_host("10.0.0.2");
  settings_.node.initial_cluster["absent"] = {"http://10.0.0.2:2380"};
  ASSERT_TRUE(start().is_ok());
  sim_.run_for(3 * io::kSecond);
  EXPECT_FALSE(is_free(kPeerAddress));
  EXPECT_TRUE(is_free(kClientAddress));
  stop();
  EXPECT_TRUE(wait([&] { return stopped_ == 1; }));
  EXPECT_FALSE(ready_.has_value());
}

TEST_F(MemberTest, OnlyAWriteWithoutProgressCountsAsStalled) {
  ASSERT_TRUE(start_serving());
  node::Node& node = member_->node();
  sim_.disk(host_).faults.slow_factor = 1e7;
  sim_.run_for(2 * node::kWriteStallMax);
  EXPECT_EQ(node.progress().check_writes(), Status());
  on_loop([&] { node.propose(mvcc::PutRequest{.key = "key"}, [](const Status&, const mvcc::ApplyResult*) {}); });
  sim_.run_for(node::kWriteStallMax - io::kSecond);
  EXPECT_EQ(node.progress().check_writes(), Status());
  sim_.run_for(2 * io::kSecond);
  EXPECT_TRUE(node.progress().check_writes().message().starts_with("writes are stalled: this member's disk"));

  std::optional<Status> health_check;
  on_loop([&] {
    client_ = std::make_unique<net::Client>(*world_.loop, world_.net->connect(kClientAddress), net::ClientOptions());
    const net::Metadata metadata = {{"fairlead-health-check", "true"}};
    client_->unary("/etcdserverpb.KV/Range", Bytes::copy("\x0a\x01k"),
                   [&](const Status& status, const Bytes&) { health_check = status; }, {.metadata = &metadata});
  });
  ASSERT_TRUE(wait([&] { return health_check.has_value(); }));
  EXPECT_TRUE(health_check->message().starts_with("writes are stalled"));
}

TEST_F(MemberTest, DrainWithoutClientsDoesNotWait) {
  ASSERT_TRUE(start_serving());
  stop();
  ASSERT_TRUE(wait([&] { return is_free(kClientAddress); }));
  sim_.run_for(io::kSecond);
  EXPECT_EQ(stopped_, 1);
}

TEST_F(MemberTest, DrainEndsAWatchAtOnceAndOtherCallsAtItsLimit) {
  ASSERT_TRUE(start_serving() && open_watch());
  begin_put();
  stop();
  sim_.run_for(kDrainMax / 2);
  EXPECT_TRUE(watch_.end && watch_.end->code() == Code::kUnavailable);
  EXPECT_FALSE(put_.end.has_value());
  EXPECT_EQ(stopped_, 0);
  sim_.run_for(kDrainMax);
  EXPECT_TRUE(put_.end && put_.end->code() == Code::kUnavailable);
  EXPECT_EQ(stopped_, 1);
}

TEST_F(MemberTest, DrainDoesNotWaitForAWatcherThatDoesNotRead) {
  ASSERT_TRUE(start_serving());
  on_loop([&] {
    std::unique_ptr<io::Stream> connection = world_.net->connect(kClientAddress);
    stream_ = connection.get();
    client_ = std::make_unique<net::Client>(*world_.loop, std::move(connection), net::ClientOptions());
    client_->open("/etcdserverpb.Watch/Watch", &watch_).send_message(Bytes::copy("\x0a\x03\x0a\x01k"));
  });
  ASSERT_TRUE(wait([&] { return watch_.created; }));
  on_loop([&] { stream_->pause_reading(true); });
  const std::string value(500'000, 'v');
  for (int i = 0; i < 20; ++i) {
    on_loop([&] {
      member_->node().propose(mvcc::PutRequest{.key = "k", .value = value},
                              [](const Status&, const mvcc::ApplyResult*) {});
    });
    sim_.run_for(100 * io::kMillisecond);
  }
  stop();
  sim_.run_for(2 * io::kSecond);
  EXPECT_FALSE(watch_.end.has_value());
  EXPECT_EQ(stopped_, 1);
}

TEST_F(MemberTest, SecondStopDoesNotWait) {
  ASSERT_TRUE(start_serving() && open_watch());
  begin_put();
  stop("first");
  EXPECT_EQ(stopped_, 0);
  stop("second");
  EXPECT_EQ(stopped_, 1);
  sim_.run_for(2 * kTraceFlushMax);
  EXPECT_EQ(stopped_, 1);
  EXPECT_EQ(reasons_, std::vector<std::string>{"first"});
}

TEST_F(MemberTest, NoCallbackAfterDestructionInADrain) {
  ASSERT_TRUE(start_serving() && open_watch());
  begin_put();
  stop();
  ASSERT_TRUE(wait([&] { return is_free(kClientAddress); }));
  on_loop([&] { member_.reset(); });
  sim_.run_for(2 * kTraceFlushMax);
  EXPECT_EQ(stopped_, 0);
}

}  // namespace
}  // namespace fairlead::server_member
