#include "server/proxy/common/endpoint_sync.h"

#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "proto/rpc.pb.h"
#include "proto/serialize.h"
#include "server/io/sim/world.h"
#include "server/net/server.h"
#include "server/proxy/common/upstream.h"

namespace fairlead::proxy {
namespace {

using io::kSecond;
using Urls = std::vector<std::string>;

constexpr io::Nanos kInterval = 30 * kSecond;

// Each port of the second host may be a member that answers MemberList.
class EndpointSyncTest : public testing::Test {
 protected:
  struct Member {
    net::Router router;
    std::unique_ptr<net::Server> server;
  };
  static std::string url(int port) { return "http://10.0.1.0:" + std::to_string(port); }
  static Urls urls(const std::vector<int>& ports) {
    Urls out;
    for (int port : ports) out.push_back(url(port));
    return out;
  }

  void SetUp() override {
    sim.add_host("10.0.0.1");
    sim.add_host("10.0.1.0");
    proxy_world = sim.start_process(0);
    member_world = sim.start_process(1);
  }
  // A port of 0 is a member that has not started, a negative one a learner.
  void run_cluster(uint64_t id, const std::vector<int>& ports) {
    etcdserverpb::MemberListResponse list;
    list.mutable_header()->set_cluster_id(id);
    for (int port : ports) {
      auto* member = list.add_members();
      member->set_islearner(port < 0);
      if (port != 0) member->add_clienturls(url(std::abs(port)));
    }
    for (int port : ports) {
      if (port <= 0) continue;
      members.erase(port);
      Member& member = members[port];
      member.router.add_unary(
          "/etcdserverpb.Cluster/MemberList",
          [bytes = proto::serialize(list)](net::CallRef call, const Bytes&) { call->reply(bytes); });
      member.server = std::make_unique<net::Server>(member_world, net::ServerOptions());
      ASSERT_TRUE(member.server->listen(url(port).substr(7), member.router).is_ok());
    }
  }
  void start(EndpointSyncOptions options) {
    FetchMembers by_rpc = member_list_fetcher(proxy_world, false);
    auto ask = [this, by_rpc, peers = options.use_peer_urls](const std::string& asked, const MembersDone& done) {
      ++questions;
      return by_rpc(asked, [done, peers](Result<Membership> answer) {
        if (peers && answer.is_ok()) answer->peer_urls = answer->client_urls;
        done(answer);
      });
    };
    sync = std::make_unique<EndpointSync>(proxy_world, std::move(options), ask,
                                          [this](const Membership& now) { found = now; });
    sim.run_for(kSecond);
  }
  static EndpointSyncOptions given(int port) {
    EndpointSyncOptions options;
    options.given = {url(port)};
    return options;
  }

  io::sim::SimWorld sim{16};
  io::World proxy_world, member_world;
  std::map<int, Member> members;
  Membership found;
  int questions = 0;
  std::unique_ptr<EndpointSync> sync;
};

TEST_F(EndpointSyncTest, FollowsUntilNoFirstMemberIsLeft) {
  run_cluster(7, {1, 2, -9});
  start(given(1));
  EXPECT_EQ(found.client_urls, urls({1, 2}));
  members.erase(1);
  run_cluster(7, {2, 3});
  sim.run_for(kInterval);
  members.erase(2);
  run_cluster(7, {3, 4});
  sim.run_for(kInterval);
  EXPECT_EQ(found.client_urls, urls({3, 4}));
  questions = 0;
  sim.run_for(10 * kInterval);
  EXPECT_EQ(questions, 10) << "one for each interval";
}

TEST_F(EndpointSyncTest, RetriesSoonerForAnUnstartedMember) {
  run_cluster(7, {1, 0});
  start(given(1));
  run_cluster(7, {1, 2});
  sim.run_for(2 * kSecond);
  EXPECT_EQ(found.client_urls, urls({1, 2}));
}

TEST_F(EndpointSyncTest, AnAdvertisedUrlCountsOnceItAnswersForTheCluster) {
  run_cluster(7, {1, 2, 3});
  members.erase(2);
  run_cluster(8, {3});
  start(given(1));
  EXPECT_EQ(found.client_urls, urls({1}));
  run_cluster(7, {1, 2, 3});
  sim.run_for(kInterval);
  EXPECT_EQ(found.client_urls, urls({1, 2, 3}));
}

TEST_F(EndpointSyncTest, AnotherClusterAtAMembersAddressIsNotFollowed) {
  run_cluster(7, {1, 2});
  start(given(1));
  run_cluster(7, {2});
  run_cluster(8, {1});
  for (int round = 0; round < 10; ++round) {
    sim.run_for(kInterval);
    EXPECT_EQ(found.cluster_id, 7u);
  }
  EXPECT_EQ(found.client_urls, urls({2}));
}

TEST_F(EndpointSyncTest, ARestoredClusterIsFollowed) {
  run_cluster(7, {1, 2});
  start(given(1));
  run_cluster(7, {2, 3});
  members.erase(1);
  sim.run_for(kInterval);
  run_cluster(8, {2, 3});
  sim.run_for(kInterval);
  EXPECT_EQ(found.cluster_id, 8u) << "at the members' addresses";
  members.clear();
  run_cluster(9, {1, 5});
  sim.run_for(kInterval);
  EXPECT_EQ(found.client_urls, urls({1, 5})) << "at the address of the flag";
}

TEST_F(EndpointSyncTest, FallsBackToGivenEndpoints) {
  run_cluster(7, {1, 2});
  start(given(1));
  members.erase(1);
  run_cluster(7, {2});
  sim.run_for(kInterval);
  EXPECT_EQ(found.client_urls, urls({2}));
  members.clear();
  sim.run_for(kInterval);
  EXPECT_EQ(found.client_urls, urls({1, 2}));
  run_cluster(7, {2});
  sim.run_for(kInterval);
  EXPECT_EQ(found.client_urls, urls({2}));
}

TEST_F(EndpointSyncTest, StoredMembersAreNotLeftForAnotherClusterOfTheFlags) {
  run_cluster(8, {1});
  EndpointSyncOptions options = given(1);
  options.use_peer_urls = true;
  options.known = {7, urls({2}), {}};
  start(options);
  sim.run_for(kInterval);
  EXPECT_TRUE(found.client_urls.empty());
  run_cluster(7, {1});
  sim.run_for(kInterval);
  EXPECT_EQ(found.peer_urls, urls({1}));
}

TEST_F(EndpointSyncTest, PrefersGivenEndpoints) {
  run_cluster(7, {1, 2});
  EndpointSyncOptions options = given(1);
  options.prefer_given = true;
  start(options);
  run_cluster(8, {1, 3});
  sim.run_for(kInterval);
  EXPECT_EQ(found.client_urls, urls({1, 3}));
}

TEST_F(EndpointSyncTest, BacksOffWithoutResponses) {
  EndpointSyncOptions options = given(1);
  options.initial_pause_max = 600 * kSecond;
  start(options);
  sim.run_for(3600 * kSecond);
  EXPECT_LE(questions, 20);
  MetricsText page;
  sync->write_metrics(page);
  EXPECT_NE(page.text.find("sync_failures_total " + std::to_string(questions) + "\n"), std::string::npos);
  run_cluster(7, {1});
  sim.run_for(600 * kSecond);
  EXPECT_EQ(found.client_urls, urls({1}));
}

TEST_F(EndpointSyncTest, ASilentMemberAndTooManyMembers) {
  std::vector<int> ports(kUpstreamEndpointsMax + 5);
  for (size_t i = 0; i < ports.size(); ++i) ports[i] = 100 + static_cast<int>(i);
  run_cluster(7, ports);
  sim.add_host("10.0.9.9");
  sim.set_link(0, 2, false);
  EndpointSyncOptions options;
  options.given = {"http://10.0.9.9:1", url(100)};
  start(options);
  sim.run_for(kSyncRequestTimeout + kSecond);
  EXPECT_EQ(found.client_urls.size(), kUpstreamEndpointsMax);
}

}  // namespace
}  // namespace fairlead::proxy
