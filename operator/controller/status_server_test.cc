// Pages and the log. Objects and conversions are in objects_test.cc; what needs an API server is in operator/sim.
#include <gtest/gtest.h>
#include <httplib.h>
#include <unistd.h>

#include "operator/controller/log.h"
#include "operator/controller/metrics.h"

namespace fairlead::ops {
namespace {

TEST(StatusServer, Pages) {
  std::string trouble;
  auto server = StatusServer::start("127.0.0.1:0", {[] { return std::string("m 1\n"); }, [&] { return trouble; },
                                                    [] { return std::string("not yet"); }});
  ASSERT_TRUE(server.is_ok()) << server.status().to_string();
  httplib::Client client("127.0.0.1", (*server)->port());
  auto metrics = client.Get("/metrics");
  ASSERT_TRUE(metrics);
  EXPECT_EQ(metrics->status, 200);
  EXPECT_EQ(metrics->body, "m 1\n");
  EXPECT_EQ(client.Get("/healthz")->status, 200);
  EXPECT_EQ(client.Get("/readyz")->status, 503);
  EXPECT_EQ(client.Get("/readyz")->body, "not yet\n");
  trouble = "stuck";
  EXPECT_EQ(client.Get("/healthz")->status, 503);
  EXPECT_EQ(client.Get("/other")->status, 404);
}

TEST(StatusServer, AllAddressesAreThoseOfBothFamilies) {
  const auto nothing = [] { return std::string(); };
  const bool ipv6 = ::access("/proc/net/if_inet6", R_OK) == 0;
  for (const char* address : {":0", "[::]:0"}) {
    auto server = StatusServer::start(address, {nothing, nothing, nothing});
    ASSERT_TRUE(server.is_ok()) << server.status().to_string();
    EXPECT_TRUE(httplib::Client("127.0.0.1", (*server)->port()).Get("/healthz")) << address;
    if (!ipv6) continue;
    EXPECT_TRUE(httplib::Client("::1", (*server)->port()).Get("/healthz")) << address;
  }
}

TEST(MetricsTest, DroppedEventsAreCounted) {
  const auto none = [] { return 0; };
  const Metrics metrics;
  const std::string page = metrics.scrape(
      {[] { return std::map<kube::ObjectKey, ClusterFacts>(); }, none, none, [] { return uint64_t{3}; }});
  EXPECT_NE(page.find("fairlead_operator_events_dropped 3"), std::string::npos) << page;
}

TEST(StatusServer, APortInUseIsAnError) {
  const auto nothing = [] { return std::string(); };
  auto first = StatusServer::start("127.0.0.1:0", {nothing, nothing, nothing});
  ASSERT_TRUE(first.is_ok());
  const std::string address = "127.0.0.1:" + std::to_string((*first)->port());
  EXPECT_EQ(StatusServer::start(address, {nothing, nothing, nothing}).code(), Code::kUnavailable);
}

TEST(StatusServer, RefusesBadAddresses) {
  for (const char* bad : {"nowhere", "127.0.0.1:", "127.0.0.1:http", "127.0.0.1:70000"}) {
    EXPECT_EQ(StatusServer::start(bad, {}).code(), Code::kInvalidArgument) << bad;
  }
}

TEST(Log, Levels) {
  EXPECT_TRUE(parse_log_level("warn").is_ok());
  EXPECT_FALSE(parse_log_level("loud").is_ok());
}

}  // namespace
}  // namespace fairlead::ops
