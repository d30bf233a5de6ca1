#include "server/proxy/http/member_metrics.h"

#include <algorithm>
#include <string>
#include <vector>

#include "server/proxy/http/http_test_world.h"

namespace fairlead::proxy {
namespace {

class MemberMetricsTest : public HttpForwardTest {
 protected:
  void SetUp() override {
    HttpForwardTest::SetUp();
    sim.set_log(io::LogLevel::kWarn, false);
    start();
    metrics = std::make_unique<MemberMetrics>(proxy_world, tls::DialOptions());
    router.set_http([this](const auto&, auto reply) { metrics->serve(addresses, std::move(reply)); });
  }
  void TearDown() override { server.reset(); }
  bool has_requests(size_t count) const {
    MetricsText page;
    metrics->write_metrics(page);
    return page.text.ends_with("\nfairlead_proxy_member_metrics_requests " + std::to_string(count) + "\n");
  }
  size_t warnings() const {
    return std::ranges::count_if(sim.log_lines(), [](const std::string& line) {
      return line.find("failed to fetch /metrics from a member") != std::string::npos;
    });
  }

  std::vector<std::string> addresses = {"10.0.1.0:2379"};
  std::unique_ptr<MemberMetrics> metrics;
};

TEST_F(MemberMetricsTest, BuffersAResponseSentInParts) {
  RawConnection& client = send_request("GET /metrics HTTP/1.1\r\nHost: h\r\nAuthorization: x\r\n\r\n");
  EXPECT_EQ(members[0].at(0)->received, "GET /metrics HTTP/1.1\r\nHost: 10.0.1.0:2379\r\nConnection: close\r\n\r\n");
  respond(0, std::string(kStreamHead) + "2\r\nup\r\n");
  EXPECT_EQ(client.received, "");
  respond(0, "3\r\n 1\n\r\n0\r\n\r\n");
  EXPECT_TRUE(client.has("200 OK") && client.has(kMetricsType) && client.received.ends_with("\r\n\r\nup 1\n"))
      << client.received;
  EXPECT_TRUE(has_requests(0));
}

TEST_F(MemberMetricsTest, AResponseMayEndWithItsConnection) {
  RawConnection& client = send_request(kGet);
  respond(0, "HTTP/1.0 200 OK\r\nA: b\r\n\r\nbody\r\n\r\nmore");
  disconnect(0);
  EXPECT_TRUE(client.has("200 OK") && client.received.ends_with("\r\n\r\nbody\r\n\r\nmore")) << client.received;
}

TEST_F(MemberMetricsTest, AnIncompleteResponseIsAnError) {
  for (const char* bytes : {"", "SSH-2.0\r\n\r\n", "HTTP/1.1 503 No\r\n\r\n", "HTTP/1.1 200 OK\r\n",
                            "HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nup", "HTTP/1.0", "HTTP/1.0\r\n\r\n 200 x"}) {
    RawConnection& client = send_request(kGet);
    respond(0, bytes);
    disconnect(0);
    EXPECT_TRUE(client.received.starts_with("HTTP/1.1 500")) << bytes << client.received;
  }
}

TEST_F(MemberMetricsTest, LimitsTheResponseSize) {
  RawConnection& client = send_request(kGet);
  respond(0, "HTTP/1.1 200 OK\r\n\r\n");
  for (size_t sent = 0; sent <= kMemberMetricsBytesMax; sent += 1 << 20) respond(0, std::string(1 << 20, 'x'));
  sim.run_for(kMemberMetricsTimeout / 2);
  EXPECT_TRUE(client.received.starts_with("HTTP/1.1 500")) << client.received.size();
}

TEST_F(MemberMetricsTest, RequestsToASilentMemberHaveALimitAndEnd) {
  for (size_t i = 0; i < kMemberMetricsRequestsMax; ++i) send_request(kGet);
  EXPECT_TRUE(send_request(kGet).received.starts_with("HTTP/1.1 503"));
  EXPECT_TRUE(has_requests(kMemberMetricsRequestsMax));
  sim.run_for(kMemberMetricsTimeout);
  EXPECT_TRUE(clients.front()->received.starts_with("HTTP/1.1 500"));
  EXPECT_TRUE(has_requests(0));
}

TEST_F(MemberMetricsTest, TheNextMemberAnswersForOneThatIsDownAndIsKept) {
  addresses.emplace_back("10.0.1.1:2379");
  listeners[0].reset();
  RawConnection& client = send_request(kGet);
  respond(1, kOk);
  EXPECT_TRUE(client.received.starts_with("HTTP/1.1 200")) << client.received;
  EXPECT_EQ(warnings(), 1u);
  listen(0);
  send_request(kGet);
  EXPECT_EQ(members[0].size(), 0u);
  EXPECT_EQ(members[1].size(), 2u);
}

TEST_F(MemberMetricsTest, ASilentMemberDelaysOnlyOneScrape) {
  addresses.emplace_back("10.0.1.1:2379");
  send_request(kGet);
  clients.clear();  // as Prometheus at its scrape_timeout
  sim.run_for(kMemberMetricsTimeout);
  RawConnection& client = send_request(kGet);
  respond(1, kOk);
  EXPECT_TRUE(client.received.starts_with("HTTP/1.1 200")) << client.received;
}

TEST_F(MemberMetricsTest, LimitsAttemptsAndContinuesOnTheNextRequest) {
  for (size_t i = 1; i < kMemberMetricsAttemptsMax; ++i) addresses.push_back("10.0.1.0:" + std::to_string(i));
  addresses.emplace_back("10.0.1.1:2379");
  listeners[0].reset();
  EXPECT_TRUE(send_request(kGet).received.starts_with("HTTP/1.1 500"));
  EXPECT_EQ(warnings(), 1u);
  MetricsText page;
  metrics->write_metrics(page);
  EXPECT_NE(page.text.find("\nfairlead_proxy_member_metrics_failures_total 3\n"), std::string::npos) << page.text;
  RawConnection& client = send_request(kGet);
  respond(1, kOk);
  EXPECT_TRUE(client.received.starts_with("HTTP/1.1 200")) << client.received;
}

TEST_F(MemberMetricsTest, SkipsRemovedMembers) {
  send_request(kGet);
  respond(0, kOk);
  addresses = {"10.0.1.1:2379"};
  send_request(kGet);
  EXPECT_EQ(members[0].size(), 1u);
  EXPECT_EQ(members[1].size(), 1u);
}

}  // namespace
}  // namespace fairlead::proxy
