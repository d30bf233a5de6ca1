#include "server/proxy/http_forward.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <memory>
#include <string>
#include <vector>

#include "server/io/sim/world.h"
#include "server/net/server.h"
#include "server/proxy/member_metrics.h"
#include "server/proxy/upstream.h"

namespace fairlead::proxy {
namespace {

using io::kMillisecond;
using io::kSecond;

constexpr std::string_view kGet = "GET /v2/keys/a HTTP/1.1\r\nHost: h\r\n\r\n";
constexpr std::string_view kPut = "PUT /v2/keys/a HTTP/1.1\r\nHost: h\r\nContent-Length: 7\r\n\r\nvalue=1";
constexpr std::string_view kOk = "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok";
constexpr std::string_view kStreamHead = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n";

// An end of a connection whose bytes a test writes by hand.
struct End final : io::StreamHandler {
  explicit End(std::unique_ptr<io::Stream> s) : stream(std::move(s)) { stream->set_handler(this); }
  void on_connected() override { send(""); }
  void on_writable() override { send(""); }
  void on_readable() override {
    std::array<char, 16384> buffer{};
    const io::IoResult result = stream->read(buffer);
    got.append(buffer.data(), result.bytes);
    closed = result.eof || !result.error.is_ok();
    if (closed) stream->pause_reading(true);
  }
  void send(std::string_view bytes) {
    to_send.append(bytes);
    const std::string_view rest = to_send;
    if (!rest.empty()) to_send.erase(0, stream->writev({&rest, 1}).bytes);
  }
  bool has(std::string_view text) const { return got.find(text) != std::string::npos; }

  std::unique_ptr<io::Stream> stream;
  std::string got, to_send;
  bool closed = false;
};

class HttpForwardTest : public testing::Test {
 protected:
  static constexpr io::sim::HostId kProxy = 0, kClient = 1, kFirst = 2;
  static std::string url(size_t i) { return "http://10.0.1." + std::to_string(i) + ":2379"; }

  void SetUp() override {
    for (const char* address : {"10.0.0.1", "10.0.0.2", "10.0.1.0", "10.0.1.1"}) sim.add_host(address);
    proxy_world = sim.start_process(kProxy);
    client_world = sim.start_process(kClient);
    for (uint32_t i : {0, 1}) {
      member_worlds[i] = sim.start_process(kFirst + i);
      listen(i);
    }
  }
  void listen(size_t i) {
    listeners[i] = *member_worlds[i].net->listen(url(i).substr(7), [this, i](auto stream) {
      members[i].push_back(std::make_unique<End>(std::move(stream)));
      if (!members_read) members[i].back()->stream->pause_reading(true);
    });
  }
  // Member 0 is the current endpoint.
  void start(const HttpForwardOptions& options = {}) {
    forward = std::make_unique<HttpForward>(proxy_world, options);
    forward->set_endpoints({url(0)});
    forward->set_endpoints({url(0), url(1)});
    router.set_http([this](auto request, auto reply) { forward->handle(std::move(request), std::move(reply)); });
    server = std::make_unique<net::Server>(proxy_world, net::ServerOptions());
    ASSERT_TRUE(server->listen("10.0.0.1:2379", router).is_ok());
  }
  End& ask(std::string_view request) {
    clients.push_back(std::make_unique<End>(client_world.net->connect("10.0.0.1:2379")));
    clients.back()->send(request);
    sim.run_for(100 * kMillisecond);
    return *clients.back();
  }
  void answer(size_t member, std::string_view bytes) {
    ASSERT_FALSE(members[member].empty());
    members[member].back()->send(bytes);
    sim.run_for(100 * kMillisecond);
  }
  void hang_up(size_t member) {
    members[member].clear();
    sim.run_for(100 * kMillisecond);
  }
  bool has_metric(const std::string& line) const {
    MetricsText page;
    forward->write_metrics(page);
    return page.text.find("\n" + line + "\n") != std::string::npos;
  }

  io::sim::SimWorld sim{16};
  io::World proxy_world, client_world;
  std::array<io::World, 2> member_worlds;
  std::array<std::unique_ptr<io::Listener>, 2> listeners;
  std::array<std::vector<std::unique_ptr<End>>, 2> members;
  bool members_read = true;
  std::vector<std::unique_ptr<End>> clients;
  std::unique_ptr<HttpForward> forward;
  net::Router router;
  std::unique_ptr<net::Server> server;
};

TEST_F(HttpForwardTest, FieldsOfOneConnectionStayBehind) {
  start();
  End& client = ask(
      "PUT /v2/keys/a%2Fb?ttl=5 HTTP/1.1\r\nHost: h\r\nAuthorization: Basic eA==\r\nConnection: keep-alive, X-Hop\r\n"
      "X-Hop: 1\r\nX-Forwarded-For: 1.2.3.4\r\nTransfer-Encoding: chunked\r\n\r\n7\r\nvalue=1\r\n0\r\n\r\n");
  ASSERT_EQ(members[0].size(), 1u);
  const End& member = *members[0][0];
  EXPECT_TRUE(
      member.got.starts_with("PUT /v2/keys/a%2Fb?ttl=5 HTTP/1.1\r\nhost: h\r\nauthorization: Basic eA==\r\n"
                             "x-forwarded-for: 1.2.3.4, 10.0.0.2\r\nvia: 1.1 fairlead-"))
      << member.got;
  EXPECT_TRUE(member.got.ends_with("\r\ncontent-length: 7\r\n\r\nvalue=1")) << member.got;
  answer(
      0,
      "HTTP/1.1 201 Created\r\nContent-Type: a/b\r\nKeep-Alive: 5\r\nX-Etcd-Index: 7\r\nContent-Length: 2\r\n\r\n{}");
  EXPECT_TRUE(client.got.starts_with("HTTP/1.1 201 Created\r\nContent-Type: a/b\r\nX-Etcd-Index: 7\r\n")) << client.got;
  EXPECT_TRUE(client.has("{}"));
  EXPECT_TRUE(has_metric("etcd_proxy_handled_total{method=\"PUT\",code=\"201\"} 1"));
  EXPECT_TRUE(has_metric("etcd_proxy_handling_duration_seconds_bucket{method=\"PUT\",le=\"+Inf\"} 1"));
}

TEST_F(HttpForwardTest, RequestsStayWithOneEndpointAndConnection) {
  start();
  for (int i = 0; i < 3; ++i) {
    End& client = ask(i == 0 ? kPut : kGet);
    answer(0, kOk);
    EXPECT_TRUE(client.has("ok"));
  }
  EXPECT_EQ(members[0].size(), 1u);
  EXPECT_TRUE(members[1].empty());
  sim.run_for(2 * kIdleConnectionTime);
  EXPECT_TRUE(members[0][0]->closed);
}

TEST_F(HttpForwardTest, AnIdleConnectionThatWasClosedIsNotUsed) {
  start();
  ask(kGet);
  answer(0, kOk);
  hang_up(0);
  End& client = ask(kPut);
  answer(0, kOk);
  EXPECT_TRUE(client.has("200 OK"));
}

TEST_F(HttpForwardTest, AStreamArrivesAsItIsSentEvenByteByByte) {
  start();
  End& client = ask(kGet);
  answer(0, kStreamHead);
  EXPECT_TRUE(client.has("200 OK"));
  sim.run_for(3600 * kSecond);
  for (char c : std::string_view("3\r\nab\n")) answer(0, {&c, 1});
  EXPECT_TRUE(client.got.ends_with("\r\n\n\r\n")) << "the last byte of an event does not wait for the next event";
  for (char c : std::string_view("\r\n0\r\n\r\n")) answer(0, {&c, 1});
  EXPECT_TRUE(client.got.ends_with("\r\n0\r\n\r\n")) << client.got;
  EXPECT_TRUE(has_metric("fairlead_proxy_http_idle_connections 1"));
}

TEST_F(HttpForwardTest, ResponsesWithoutALengthOrABody) {
  start();
  End& head = ask("HEAD /version HTTP/1.1\r\nHost: h\r\n\r\n");
  answer(0, "HTTP/1.1 200 OK\r\nContent-Length: 40\r\n\r\n");
  EXPECT_TRUE(head.has("200 OK") && !head.has("Content-Length"));
  End& client = ask(kGet);
  answer(0, "HTTP/1.0 200 OK\r\n\r\nto the end");
  hang_up(0);
  EXPECT_TRUE(client.got.ends_with("to the end\r\n0\r\n\r\n")) << client.got;
}

TEST_F(HttpForwardTest, AWriteIsNeverSentTwice) {
  start();
  End& client = ask(kPut);
  hang_up(0);
  EXPECT_TRUE(client.has("502 Bad Gateway") && client.has("the request may have been applied")) << client.got;
  EXPECT_TRUE(members[1].empty());
}

TEST_F(HttpForwardTest, AReadIsSentAgainUntilItsResponseBegins) {
  start();
  End& client = ask(kGet);
  hang_up(0);
  answer(1, std::string(kStreamHead) + "1\r\na\r\n");
  hang_up(1);
  EXPECT_TRUE(client.got.ends_with("1\r\na\r\n") && client.closed) << "no last chunk: " << client.got;
  EXPECT_TRUE(members[0].empty());
}

TEST_F(HttpForwardTest, AFailedEndpointIsTriedLast) {
  start({.timeouts = {}, .failure_wait = 20 * kSecond, .tls = {}});
  listeners[0].reset();
  End& first = ask(kPut);
  answer(1, kOk);
  EXPECT_TRUE(first.has("ok")) << "a write that was not sent goes to the next endpoint";
  listen(0);
  EXPECT_TRUE(ask("GET /v2/config/local/proxy HTTP/1.1\r\n\r\n").has("{\"endpoints\":[\"" + url(1) + "\"]}"));
  sim.run_for(20 * kSecond);
  EXPECT_TRUE(ask("GET /v2/config/local/proxy HTTP/1.1\r\n\r\n").has(url(0)));
  ask(kGet);
  answer(1, "HTTP/1.1 500 Internal Server Error\r\nContent-Length: 0\r\n\r\n");
  EXPECT_TRUE(members[0].empty());
  End& last = ask(kGet);
  hang_up(0);
  answer(1, kOk);
  EXPECT_TRUE(last.has("ok")) << "when all have failed, all are tried";
}

TEST_F(HttpForwardTest, NoEndpointAnswers) {
  start();
  for (auto& listener : listeners) listener.reset();
  EXPECT_TRUE(ask(kPut).has("{\"message\":\"httpproxy: unable to get response from 2 endpoint(s)"));
  forward->set_endpoints({});
  End& late = ask(kGet);
  sim.run_for(kUpstreamWaitMax);
  EXPECT_TRUE(late.has("503") && late.has("zero endpoints currently available"));
  End& early = ask(kGet);
  listen(1);
  forward->set_endpoints({url(1)});
  sim.run_for(kSecond);
  answer(1, kOk);
  EXPECT_TRUE(early.has("ok"));
}

TEST_F(HttpForwardTest, DialTimeout) {
  start({.timeouts = {.dial = 2500 * kMillisecond}, .tls = {}});
  sim.set_link(kProxy, kFirst, false);
  ask(kPut);
  sim.run_for(2 * kSecond);
  EXPECT_TRUE(members[1].empty());
  sim.run_for(2 * kSecond);
  ASSERT_EQ(members[1].size(), 1u);
  EXPECT_TRUE(members[1][0]->has("value=1"));
}

TEST_F(HttpForwardTest, WriteTimeout) {
  start({.timeouts = {.write = 8 * kSecond}, .tls = {}});
  members_read = false;
  End& client = ask("PUT /a HTTP/1.1\r\nContent-Length: 1000000\r\n\r\n" + std::string(1'000'000, 'x'));
  sim.run_for(7 * kSecond);
  EXPECT_EQ(client.got, "");
  sim.run_for(2 * kSecond);
  EXPECT_TRUE(client.has("502") && client.has("write timeout")) << client.got;
}

TEST_F(HttpForwardTest, MalformedResponses) {
  start();
  forward->set_endpoints({url(0)});
  for (const std::string& bytes : {std::string("SSH-2.0\r\n\r\n"), std::string("HTTP/1.1 101 Switching\r\n\r\n"),
                                   "HTTP/1.1 200 OK\r\nA: " + std::string(2 * net::kResponseHeadBytesMax, 'a')}) {
    End& client = ask(kGet);
    answer(0, bytes);
    EXPECT_TRUE(client.has("502") && client.has("malformed response")) << client.got;
  }
}

class MemberMetricsTest : public HttpForwardTest {
 protected:
  void SetUp() override {
    HttpForwardTest::SetUp();
    start();
    metrics = std::make_unique<MemberMetrics>(proxy_world, tls::DialOptions());
    router.set_http([this](const auto&, auto reply) { metrics->serve("10.0.1.0:2379", std::move(reply)); });
  }
  void TearDown() override { server.reset(); }
  bool has_requests(size_t count) const {
    MetricsText page;
    metrics->write_metrics(page);
    return page.text.ends_with("\nfairlead_proxy_member_metrics_requests " + std::to_string(count) + "\n");
  }

  std::unique_ptr<MemberMetrics> metrics;
};

TEST_F(MemberMetricsTest, APageInPartsIsSentWhole) {
  End& client = ask("GET /metrics HTTP/1.1\r\nHost: h\r\nAuthorization: x\r\n\r\n");
  EXPECT_EQ(members[0].at(0)->got, "GET /metrics HTTP/1.1\r\nHost: 10.0.1.0:2379\r\nConnection: close\r\n\r\n");
  answer(0, std::string(kStreamHead) + "2\r\nup\r\n");
  EXPECT_EQ(client.got, "");
  answer(0, "3\r\n 1\n\r\n0\r\n\r\n");
  EXPECT_TRUE(client.has("200 OK") && client.has(kMetricsType) && client.got.ends_with("\r\n\r\nup 1\n")) << client.got;
  EXPECT_TRUE(has_requests(0));
}

TEST_F(MemberMetricsTest, APageMayEndWithItsConnection) {
  End& client = ask(kGet);
  answer(0, "HTTP/1.0 200 OK\r\nA: b\r\n\r\nbody\r\n\r\nmore");
  hang_up(0);
  EXPECT_TRUE(client.has("200 OK") && client.got.ends_with("\r\n\r\nbody\r\n\r\nmore")) << client.got;
}

TEST_F(MemberMetricsTest, WhatIsNoWholePageIsAnError) {
  for (const char* bytes : {"", "SSH-2.0\r\n\r\n", "HTTP/1.1 503 No\r\n\r\n", "HTTP/1.1 200 OK\r\n",
                            "HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nup", "HTTP/1.0", "HTTP/1.0\r\n\r\n 200 x"}) {
    End& client = ask(kGet);
    answer(0, bytes);
    hang_up(0);
    EXPECT_TRUE(client.got.starts_with("HTTP/1.1 500")) << bytes << client.got;
  }
}

TEST_F(MemberMetricsTest, APageHasALimit) {
  End& client = ask(kGet);
  answer(0, "HTTP/1.1 200 OK\r\n\r\n");
  for (size_t sent = 0; sent <= kMemberMetricsBytesMax; sent += 1 << 20) answer(0, std::string(1 << 20, 'x'));
  sim.run_for(kMemberMetricsTimeout / 2);
  EXPECT_TRUE(client.got.starts_with("HTTP/1.1 500")) << client.got.size();
}

TEST_F(MemberMetricsTest, RequestsToASilentMemberHaveALimitAndEnd) {
  for (size_t i = 0; i < kMemberMetricsRequestsMax; ++i) ask(kGet);
  EXPECT_TRUE(ask(kGet).got.starts_with("HTTP/1.1 503"));
  EXPECT_TRUE(has_requests(kMemberMetricsRequestsMax));
  sim.run_for(kMemberMetricsTimeout);
  EXPECT_TRUE(clients.front()->got.starts_with("HTTP/1.1 500"));
  EXPECT_TRUE(has_requests(0));
}

TEST_F(HttpForwardTest, AClientThatLeavesEndsItsRequest) {
  start();
  ask(kGet);
  answer(0, kStreamHead);
  ask("POST /v3/lock/lock HTTP/1.1\r\n\r\n");
  clients.clear();
  sim.run_for(kSecond);
  EXPECT_TRUE(members[0][0]->closed && members[0][1]->closed);
  EXPECT_TRUE(has_metric("fairlead_proxy_http_requests 0"));
}

TEST_F(HttpForwardTest, AClientThatClosesItsSendingSideIsAnswered) {
  start();
  End& client = ask(kPut);
  client.stream->shutdown_write();
  sim.run_for(kSecond);
  answer(0, kOk);
  EXPECT_TRUE(client.has("200 OK"));
}

TEST_F(HttpForwardTest, ASilentMemberIsLeft) {
  start();
  End& waiting = ask(kPut);
  sim.run_for(kSilenceMax);
  ask(kGet);
  EXPECT_EQ(members[1].size(), 1u);
  answer(0, kOk);
  EXPECT_TRUE(waiting.has("200 OK")) << "its request still waits";
}

TEST_F(HttpForwardTest, NeitherAWaitForALockNorAClientsMistakeIsAFailure) {
  start();
  ask("POST /v3/lock/lock HTTP/1.1\r\n\r\n");
  sim.run_for(10 * kSilenceMax);
  answer(0, "HTTP/1.1 500 Internal Server Error\r\nContent-Length: 0\r\n\r\n");
  ask(kGet);
  EXPECT_TRUE(members[1].empty());
}

TEST_F(HttpForwardTest, ASlowClientHoldsTheMemberBack) {
  start({.timeouts = {.read = kSecond}, .tls = {}});
  End& client = ask(kGet);
  client.stream->pause_reading(true);
  constexpr size_t kBytes = 6 << 20;
  answer(0, "HTTP/1.1 200 OK\r\nContent-Length: " + std::to_string(kBytes) + "\r\n\r\n" + std::string(kBytes, '~'));
  sim.run_for(10 * kSecond);
  EXPECT_GT(members[0][0]->to_send.size(), kBytes - 3 * kResponseQueueBytesMax);
  client.stream->pause_reading(false);
  sim.run_for(10 * kSecond);
  EXPECT_EQ(static_cast<size_t>(std::ranges::count(client.got, '~')), kBytes);
}

TEST_F(HttpForwardTest, OpenRequestsAndIdleConnectionsAreLimited) {
  start({.timeouts = {}, .requests_max = kIdleConnectionsMax + 1, .tls = {}});
  forward->set_endpoints({url(0)});
  for (size_t i = 0; i <= kIdleConnectionsMax; ++i) ask(kGet);
  EXPECT_TRUE(ask(kGet).has("too many open requests"));
  EXPECT_TRUE(has_metric("etcd_proxy_dropped_total{method=\"GET\",proxying_error=\"too_many_requests\"} 1"));
  for (auto& member : members[0]) member->send(kOk);
  sim.run_for(kSecond);
  EXPECT_TRUE(has_metric("fairlead_proxy_http_idle_connections " + std::to_string(kIdleConnectionsMax)));
}

TEST_F(HttpForwardTest, AnEndpointThatIsTheProxyItself) {
  start();
  forward->set_endpoints({"http://10.0.0.1:2379"});
  forward->set_endpoints({"http://10.0.0.1:2379", url(1)});
  End& client = ask(kPut);
  answer(1, kOk);
  EXPECT_TRUE(client.has("200 OK"));
  EXPECT_TRUE(has_metric("etcd_proxy_requests_total{method=\"PUT\"} 1"));
}

}  // namespace
}  // namespace fairlead::proxy
