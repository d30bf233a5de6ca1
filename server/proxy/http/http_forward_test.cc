#include "server/proxy/http/http_forward.h"

#include <algorithm>
#include <string>

#include "server/proxy/common/upstream.h"
#include "server/proxy/http/http_test_world.h"

namespace fairlead::proxy {
namespace {

TEST_F(HttpForwardTest, DropsHopByHopHeaders) {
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
