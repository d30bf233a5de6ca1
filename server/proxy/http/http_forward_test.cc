#include "server/proxy/http/http_forward.h"

#include <algorithm>
#include <string>

#include "server/proxy/common/upstream.h"
#include "server/proxy/http/http_test_world.h"

namespace fairlead::proxy {
namespace {

TEST_F(HttpForwardTest, DropsHopByHopHeaders) {
  start();
  RawConnection& client = send_request(
      "PUT /v2/keys/a%2Fb?ttl=5 HTTP/1.1\r\nHost: h\r\nAuthorization: Basic eA==\r\nConnection: keep-alive, X-Hop\r\n"
      "X-Hop: 1\r\nX-Forwarded-For: 1.2.3.4\r\nTransfer-Encoding: chunked\r\n\r\n7\r\nvalue=1\r\n0\r\n\r\n");
  ASSERT_EQ(members[0].size(), 1u);
  const RawConnection& member = *members[0][0];
  EXPECT_TRUE(
      member.received.starts_with("PUT /v2/keys/a%2Fb?ttl=5 HTTP/1.1\r\nhost: h\r\nauthorization: Basic eA==\r\n"
                                  "x-forwarded-for: 1.2.3.4, 10.0.0.2\r\nvia: 1.1 fairlead-"))
      << member.received;
  EXPECT_TRUE(member.received.ends_with("\r\ncontent-length: 7\r\n\r\nvalue=1")) << member.received;
  respond(
      0,
      "HTTP/1.1 201 Created\r\nContent-Type: a/b\r\nKeep-Alive: 5\r\nX-Etcd-Index: 7\r\nContent-Length: 2\r\n\r\n{}");
  EXPECT_TRUE(client.received.starts_with("HTTP/1.1 201 Created\r\nContent-Type: a/b\r\nX-Etcd-Index: 7\r\n"))
      << client.received;
  EXPECT_TRUE(client.has("{}"));
  EXPECT_TRUE(has_metric("etcd_proxy_handled_total{method=\"PUT\",code=\"201\"} 1"));
  EXPECT_TRUE(has_metric("etcd_proxy_handling_duration_seconds_bucket{method=\"PUT\",le=\"+Inf\"} 1"));
}

TEST_F(HttpForwardTest, RequestsStayWithOneEndpointAndConnection) {
  start();
  for (int i = 0; i < 3; ++i) {
    RawConnection& client = send_request(i == 0 ? kPut : kGet);
    respond(0, kOk);
    EXPECT_TRUE(client.has("ok"));
  }
  EXPECT_EQ(members[0].size(), 1u);
  EXPECT_TRUE(members[1].empty());
  sim.run_for(2 * kIdleConnectionTime);
  EXPECT_TRUE(members[0][0]->closed);
}

TEST_F(HttpForwardTest, AnIdleConnectionThatWasClosedIsNotUsed) {
  start();
  send_request(kGet);
  respond(0, kOk);
  disconnect(0);
  RawConnection& client = send_request(kPut);
  respond(0, kOk);
  EXPECT_TRUE(client.has("200 OK"));
}

TEST_F(HttpForwardTest, AStreamArrivesAsItIsSentEvenByteByByte) {
  start();
  RawConnection& client = send_request(kGet);
  respond(0, kStreamHead);
  EXPECT_TRUE(client.has("200 OK"));
  sim.run_for(3600 * kSecond);
  for (char c : std::string_view("3\r\nab\n")) respond(0, {&c, 1});
  EXPECT_TRUE(client.received.ends_with("\r\n\n\r\n")) << "the last byte of an event does not wait for the next event";
  for (char c : std::string_view("\r\n0\r\n\r\n")) respond(0, {&c, 1});
  EXPECT_TRUE(client.received.ends_with("\r\n0\r\n\r\n")) << client.received;
  EXPECT_TRUE(has_metric("fairlead_proxy_http_idle_connections 1"));
}

TEST_F(HttpForwardTest, ResponsesWithoutALengthOrABody) {
  start();
  RawConnection& head = send_request("HEAD /version HTTP/1.1\r\nHost: h\r\n\r\n");
  respond(0, "HTTP/1.1 200 OK\r\nContent-Length: 40\r\n\r\n");
  EXPECT_TRUE(head.has("200 OK") && !head.has("Content-Length"));
  RawConnection& client = send_request(kGet);
  respond(0, "HTTP/1.0 200 OK\r\n\r\nto the end");
  disconnect(0);
  EXPECT_TRUE(client.received.ends_with("to the end\r\n0\r\n\r\n")) << client.received;
}

TEST_F(HttpForwardTest, AWriteIsNeverSentTwice) {
  start();
  RawConnection& client = send_request(kPut);
  disconnect(0);
  EXPECT_TRUE(client.has("502 Bad Gateway") && client.has("the request may have been applied")) << client.received;
  EXPECT_TRUE(members[1].empty());
}

TEST_F(HttpForwardTest, AReadIsSentAgainUntilItsResponseBegins) {
  start();
  RawConnection& client = send_request(kGet);
  disconnect(0);
  respond(1, std::string(kStreamHead) + "1\r\na\r\n");
  disconnect(1);
  EXPECT_TRUE(client.received.ends_with("1\r\na\r\n") && client.closed) << "no last chunk: " << client.received;
  EXPECT_TRUE(members[0].empty());
}

TEST_F(HttpForwardTest, AFailedEndpointIsTriedLast) {
  start({.timeouts = {}, .failure_wait = 20 * kSecond, .tls = {}});
  listeners[0].reset();
  RawConnection& first = send_request(kPut);
  respond(1, kOk);
  EXPECT_TRUE(first.has("ok")) << "a write that was not sent goes to the next endpoint";
  listen(0);
  EXPECT_TRUE(send_request("GET /v2/config/local/proxy HTTP/1.1\r\n\r\n").has("{\"endpoints\":[\"" + url(1) + "\"]}"));
  sim.run_for(20 * kSecond);
  EXPECT_TRUE(send_request("GET /v2/config/local/proxy HTTP/1.1\r\n\r\n").has(url(0)));
  send_request(kGet);
  respond(1, "HTTP/1.1 500 Internal Server Error\r\nContent-Length: 0\r\n\r\n");
  EXPECT_TRUE(members[0].empty());
  RawConnection& last = send_request(kGet);
  disconnect(0);
  respond(1, kOk);
  EXPECT_TRUE(last.has("ok")) << "when all have failed, all are tried";
}

TEST_F(HttpForwardTest, NoEndpointAnswers) {
  start();
  for (auto& listener : listeners) listener.reset();
  EXPECT_TRUE(send_request(kPut).has("{\"message\":\"httpproxy: unable to get response from 2 endpoint(s)"));
  forward->set_endpoints({});
  RawConnection& late = send_request(kGet);
  sim.run_for(kUpstreamWaitMax);
  EXPECT_TRUE(late.has("503") && late.has("zero endpoints currently available"));
  RawConnection& early = send_request(kGet);
  listen(1);
  forward->set_endpoints({url(1)});
  sim.run_for(kSecond);
  respond(1, kOk);
  EXPECT_TRUE(early.has("ok"));
}

TEST_F(HttpForwardTest, DialTimeout) {
  start({.timeouts = {.dial = 2500 * kMillisecond}, .tls = {}});
  sim.set_link(kProxy, kFirst, false);
  send_request(kPut);
  sim.run_for(2 * kSecond);
  EXPECT_TRUE(members[1].empty());
  sim.run_for(2 * kSecond);
  ASSERT_EQ(members[1].size(), 1u);
  EXPECT_TRUE(members[1][0]->has("value=1"));
}

TEST_F(HttpForwardTest, WriteTimeout) {
  start({.timeouts = {.write = 8 * kSecond}, .tls = {}});
  members_read = false;
  RawConnection& client =
      send_request("PUT /a HTTP/1.1\r\nContent-Length: 1000000\r\n\r\n" + std::string(1'000'000, 'x'));
  sim.run_for(7 * kSecond);
  EXPECT_EQ(client.received, "");
  sim.run_for(2 * kSecond);
  EXPECT_TRUE(client.has("502") && client.has("write timeout")) << client.received;
}

TEST_F(HttpForwardTest, MalformedResponses) {
  start();
  forward->set_endpoints({url(0)});
  for (const std::string& bytes : {std::string("SSH-2.0\r\n\r\n"), std::string("HTTP/1.1 101 Switching\r\n\r\n"),
                                   "HTTP/1.1 200 OK\r\nA: " + std::string(2 * net::kResponseHeadBytesMax, 'a')}) {
    RawConnection& client = send_request(kGet);
    respond(0, bytes);
    EXPECT_TRUE(client.has("502") && client.has("malformed response")) << client.received;
  }
}

TEST_F(HttpForwardTest, AClientThatLeavesEndsItsRequest) {
  start();
  send_request(kGet);
  respond(0, kStreamHead);
  send_request("POST /v3/lock/lock HTTP/1.1\r\n\r\n");
  clients.clear();
  sim.run_for(kSecond);
  EXPECT_TRUE(members[0][0]->closed && members[0][1]->closed);
  EXPECT_TRUE(has_metric("fairlead_proxy_http_requests 0"));
}

TEST_F(HttpForwardTest, AClientThatClosesItsSendingSideIsAnswered) {
  start();
  RawConnection& client = send_request(kPut);
  client.stream->shutdown_write();
  sim.run_for(kSecond);
  respond(0, kOk);
  EXPECT_TRUE(client.has("200 OK"));
}

TEST_F(HttpForwardTest, ASilentMemberIsLeft) {
  start();
  RawConnection& waiting = send_request(kPut);
  sim.run_for(kResponseDelayMax);
  send_request(kGet);
  EXPECT_EQ(members[1].size(), 1u);
  respond(0, kOk);
  EXPECT_TRUE(waiting.has("200 OK")) << "its request still waits";
}

TEST_F(HttpForwardTest, NeitherAWaitForALockNorAClientsMistakeIsAFailure) {
  start();
  send_request("POST /v3/lock/lock HTTP/1.1\r\n\r\n");
  sim.run_for(10 * kResponseDelayMax);
  respond(0, "HTTP/1.1 500 Internal Server Error\r\nContent-Length: 0\r\n\r\n");
  send_request(kGet);
  EXPECT_TRUE(members[1].empty());
}

TEST_F(HttpForwardTest, ASlowClientHoldsTheMemberBack) {
  start({.timeouts = {.read = kSecond}, .tls = {}});
  RawConnection& client = send_request(kGet);
  client.stream->pause_reading(true);
  constexpr size_t kBytes = 6 << 20;
  respond(0, "HTTP/1.1 200 OK\r\nContent-Length: " + std::to_string(kBytes) + "\r\n\r\n" + std::string(kBytes, '~'));
  sim.run_for(10 * kSecond);
  EXPECT_GT(members[0][0]->to_send.size(), kBytes - 3 * kResponseQueueBytesMax);
  client.stream->pause_reading(false);
  sim.run_for(10 * kSecond);
  EXPECT_EQ(static_cast<size_t>(std::ranges::count(client.received, '~')), kBytes);
}

TEST_F(HttpForwardTest, OpenRequestsAndIdleConnectionsAreLimited) {
  start({.timeouts = {}, .requests_max = kIdleConnectionsMax + 1, .tls = {}});
  forward->set_endpoints({url(0)});
  for (size_t i = 0; i <= kIdleConnectionsMax; ++i) send_request(kGet);
  EXPECT_TRUE(send_request(kGet).has("too many open requests"));
  EXPECT_TRUE(has_metric("etcd_proxy_dropped_total{method=\"GET\",proxying_error=\"too_many_requests\"} 1"));
  for (auto& member : members[0]) member->send(kOk);
  sim.run_for(kSecond);
  EXPECT_TRUE(has_metric("fairlead_proxy_http_idle_connections " + std::to_string(kIdleConnectionsMax)));
}

TEST_F(HttpForwardTest, AnEndpointThatIsTheProxyItself) {
  start();
  forward->set_endpoints({"http://10.0.0.1:2379"});
  forward->set_endpoints({"http://10.0.0.1:2379", url(1)});
  RawConnection& client = send_request(kPut);
  respond(1, kOk);
  EXPECT_TRUE(client.has("200 OK"));
  EXPECT_TRUE(has_metric("etcd_proxy_requests_total{method=\"PUT\"} 1"));
}

}  // namespace
}  // namespace fairlead::proxy
