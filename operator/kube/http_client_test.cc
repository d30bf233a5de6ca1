// Tests the client against timeouts, broken connections, malformed responses and overload. See also
// operator/apiserver/http_test.cc.

#include <gtest/gtest.h>

#include "operator/kube/http_request.h"
#include "operator/kube/http_watch.h"
#include "operator/kube/test_server.h"

namespace fairlead::kube {
namespace {

using std::chrono::milliseconds;

Request request(Verb verb, milliseconds timeout = milliseconds(5'000)) {
  Request r;
  r.verb = verb;
  r.gvr = gvr::kConfigMaps;
  r.key = {"default", "a"};
  r.body = {{"apiVersion", "v1"}, {"kind", "ConfigMap"}, {"metadata", {{"namespace", "default"}, {"name", "a"}}}};
  r.timeout = timeout;
  return r;
}

TEST(Http, ATimeoutIsAnUnknownOutcomeAndNotRepeated) {
  ScriptedServer server({""});
  auto api = server.client();
  const auto start = std::chrono::steady_clock::now();
  const Status status = api->call(request(Verb::kCreate, milliseconds(300))).status();
  EXPECT_EQ(status.code(), Code::kDeadlineExceeded) << status.to_string();
  EXPECT_TRUE(outcome_unknown(status));
  EXPECT_LT(std::chrono::steady_clock::now() - start, milliseconds(5'000));
  EXPECT_EQ(server.requests(), 1);
}

TEST(Http, BrokenConnectionIsAnUnknownOutcomeForWritesOnly) {
  ScriptedServer server({"close", "close", http_response(200, "{}")});
  auto api = server.client();
  const Status status = api->call(request(Verb::kCreate)).status();
  EXPECT_EQ(status.code(), Code::kDeadlineExceeded) << status.to_string();
  EXPECT_EQ(server.requests(), 1);
  EXPECT_TRUE(api->call(request(Verb::kGet)).is_ok());  // a read is tried again
  EXPECT_EQ(server.requests(), 3);
}

TEST(Http, ALogIsPlainText) {
  Request r = request(Verb::kGet);
  r.gvr = gvr::kPods;
  r.subresource = "log";
  r.body = {{"container", "c"}, {"previous", true}, {"tailLines", 5}};
  EXPECT_EQ(target_of(r), "/api/v1/namespaces/default/pods/a/log?container=c&previous=true&tailLines=5");
  ScriptedServer server({http_response(200, "one\ntwo\n"), http_response(403, "{}")});
  EXPECT_EQ(server.client()->call(r).value(), "one\ntwo\n");
  EXPECT_EQ(server.client()->call(r).code(), Code::kPermissionDenied);
}

TEST(Http, ARefusedConnectionIsADefiniteFailure) {
  ConnectionConfig config;
  config.server = "http://127.0.0.1:1";
  auto api = connect(config).value();
  const Status status = api->call(request(Verb::kCreate, milliseconds(1'000))).status();
  EXPECT_EQ(status.code(), Code::kUnavailable) << status.to_string();
  EXPECT_FALSE(outcome_unknown(status));
  EXPECT_EQ(api->watch(gvr::kConfigMaps, {}, [](WatchEvent) { return true; }, {}).code(), Code::kUnavailable);
}

TEST(Http, OverloadIsWaitedOutWithinBounds) {
  const std::string busy =
      http_response(429, R"({"kind":"Status","reason":"TooManyRequests","message":"busy"})", "Retry-After: 0\r\n");
  {
    ScriptedServer server({busy, http_response(503, "{}"), http_response(201, "{}")});
    EXPECT_TRUE(server.client()->call(request(Verb::kCreate)).is_ok());
    EXPECT_EQ(server.requests(), 3);
  }
  ScriptedServer server({busy});
  const Status status = server.client()->call(request(Verb::kCreate)).status();
  EXPECT_EQ(status.code(), Code::kResourceExhausted);
  EXPECT_EQ(server.requests(), kAttemptsMax);
}

std::string busy_for(const std::string& seconds) {
  return http_response(429, R"({"kind":"Status","reason":"TooManyRequests","message":"busy"})",
                       "Retry-After: " + seconds + "\r\n");
}

TEST(Http, HonorsRetryAfter) {
  ScriptedServer server({busy_for("2"), http_response(201, "{}")});
  const auto start = std::chrono::steady_clock::now();
  EXPECT_TRUE(server.client()->call(request(Verb::kCreate, milliseconds(60'000))).is_ok());
  EXPECT_GE(std::chrono::steady_clock::now() - start, milliseconds(2'000));
}

// If Retry-After exceeds the deadline, the error reports the delay to the caller.
TEST(Http, AWaitBeyondTheDeadlineIsLeftToTheCaller) {
  for (const auto& [response, seconds] :
       {std::pair(busy_for("7"), 7), std::pair(http_response(503, "{}", "Retry-After: 3600\r\n"), 3600)}) {
    ScriptedServer server({response, http_response(201, "{}")});
    const Status status = server.client()->call(request(Verb::kCreate, milliseconds(6'500))).status();
    EXPECT_EQ(status.code(), Code::kResourceExhausted) << status.to_string();
    EXPECT_NE(status.message().find("retry after " + std::to_string(seconds) + " s"), std::string_view::npos)
        << status.to_string();
    EXPECT_EQ(retry_after(status), std::chrono::seconds(seconds));
    EXPECT_EQ(server.requests(), 1);
  }
}

// A lease may be lost between two attempts, and while a connection is made.
TEST(Http, EachAttemptOfAWriteNeedsItsPermit) {
  ScriptedServer server({http_response(503, "{}"), http_response(201, "{}")});
  int asked = 0;
  Request create = request(Verb::kCreate);
  create.permit = [&] { return ++asked == 1 ? Status() : Status(Code::kCancelled, "no more"); };
  const Status status = server.client()->call(create).status();
  EXPECT_EQ(status.code(), Code::kCancelled) << status.to_string();
  EXPECT_EQ(asked, 2);
  EXPECT_EQ(server.requests(), 1);
}

TEST(Http, AWriteWithoutAnswerOnAKeptConnectionIsNotRepeated) {
  ScriptedServer server({http_response(200, "{}"), "close", http_response(201, "{}")});
  auto api = server.client();
  EXPECT_TRUE(api->call(request(Verb::kGet)).is_ok());
  EXPECT_EQ(api->call(request(Verb::kCreate)).code(), Code::kDeadlineExceeded);
  EXPECT_EQ(server.requests(), 2);
}

TEST(Http, UnknownOutcomesOfTheServerAreNotRepeated) {
  for (int code : {500, 504}) {
    ScriptedServer server({http_response(code, "{}")});
    EXPECT_TRUE(outcome_unknown(server.client()->call(request(Verb::kApply)).status()));
    EXPECT_EQ(server.requests(), 1);
  }
}

TEST(Http, GarbageAndFloodsAreRefused) {
  ScriptedServer garbage({http_response(200, "this is not JSON")});
  EXPECT_EQ(garbage.client()->call(request(Verb::kCreate)).code(), Code::kInternal);
  ScriptedServer nonsense({"good morning\r\n\r\n"});
  EXPECT_EQ(nonsense.client()->call(request(Verb::kCreate, milliseconds(300))).code(), Code::kDeadlineExceeded);
  ScriptedServer flood({http_response(200, std::string(kResponseBytesMax + 1, ' '))});
  const Status status = flood.client()->call(request(Verb::kCreate, milliseconds(120'000))).status();
  EXPECT_EQ(status.code(), Code::kInternal);
  EXPECT_NE(status.message().find("larger than"), std::string_view::npos) << status.to_string();
}

TEST(Http, RefusesToAddressACollectionByAccident) {
  ScriptedServer server({http_response(200, "{}")});
  Request nameless = request(Verb::kDelete);
  nameless.key.name.clear();
  EXPECT_EQ(server.client()->call(nameless).code(), Code::kInvalidArgument);
  EXPECT_EQ(server.requests(), 0);
}

// Bytes that a slow server has not received by the deadline must not arrive later, when another operator may be the
// leader.
TEST(Http, AWriteThatWasGivenUpDoesNotArriveLater) {
  const int listener = ::socket(AF_INET, SOCK_STREAM, 0);
  const int small = 4'096;
  ::setsockopt(listener, SOL_SOCKET, SO_RCVBUF, &small, sizeof small);
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  socklen_t size = sizeof address;
  ASSERT_EQ(::bind(listener, reinterpret_cast<sockaddr*>(&address), size), 0);
  ASSERT_EQ(::listen(listener, 1), 0);
  ::getsockname(listener, reinterpret_cast<sockaddr*>(&address), &size);
  ConnectionConfig config;
  config.server = "http://127.0.0.1:" + std::to_string(ntohs(address.sin_port));
  Request create = request(Verb::kCreate, milliseconds(300));
  create.body["data"]["a"] = std::string(40'000, 'x');
  const Status status = connect(config).value()->call(create).status();
  EXPECT_EQ(status.code(), Code::kDeadlineExceeded) << status.to_string();  // all of it was written, to a buffer
  const int fd = ::accept(listener, nullptr, nullptr);
  size_t received = 0;
  std::string buffer(65'536, ' ');
  for (ssize_t n = 1; n > 0; received += n > 0 ? static_cast<size_t>(n) : 0)
    n = ::recv(fd, buffer.data(), buffer.size(), 0);
  EXPECT_LT(received, 40'000u);
  ::close(fd);
  ::close(listener);
}

// ---- watch ----

// An idle watch is healthy until the server-side timeout has passed.
TEST(HttpWatch, AQuietStreamMayLastAsLongAsWasAskedFor) {
  WatchOptions options;
  options.timeout = std::chrono::minutes(10);
  EXPECT_GT(watch_time_max(options), options.timeout);
  EXPECT_LE(watch_time_max(options), options.timeout + std::chrono::minutes(1));
}

struct Watched {
  Status status;
  size_t events = 0;
};

Watched watch_once(Api& api) {
  Watched w;
  WatchOptions options;
  options.resource_version = "1";
  options.timeout = std::chrono::seconds(20);
  w.status = api.watch(gvr::kConfigMaps, options, [&](WatchEvent) { return ++w.events < 100; }, {});
  return w;
}

TEST(HttpWatch, EndsAndBreaks) {
  const std::string event = R"({"type":"ADDED","object":{"metadata":{"name":"a","resourceVersion":"2"}}})"
                            "\n";
  {
    ScriptedServer server({watch_response(event + event, true)});
    const Watched w = watch_once(*server.client());
    EXPECT_TRUE(w.status.is_ok()) << w.status.to_string();
    EXPECT_EQ(w.events, 2u);
  }
  {
    ScriptedServer server({watch_response(event + event.substr(0, 20), true)});  // ends inside an event
    const Watched w = watch_once(*server.client());
    EXPECT_EQ(w.status.code(), Code::kUnavailable);
    EXPECT_EQ(w.events, 1u);
  }
  {
    ScriptedServer server({watch_response(
        R"({"type":"ERROR","object":{"kind":"Status","code":410,"reason":"Expired","message":"too old"}})"
        "\n",
        true)});
    EXPECT_EQ(watch_once(*server.client()).status.code(), Code::kOutOfRange);
  }
  {
    ScriptedServer server({http_response(410, R"({"kind":"Status","reason":"Expired"})")});
    EXPECT_EQ(watch_once(*server.client()).status.code(), Code::kOutOfRange);
  }
  {
    ScriptedServer server({watch_response("not an event\n", true)});
    EXPECT_EQ(watch_once(*server.client()).status.code(), Code::kInternal);
  }
  ScriptedServer server({watch_response(std::string(kWatchLineBytesMax + 1, 'x'), true)});
  EXPECT_EQ(watch_once(*server.client()).status.code(), Code::kInternal);
}

TEST(HttpWatch, StopIsPromptEvenBeforeTheAnswer) {
  ScriptedServer server({""});
  auto api = server.client();
  std::stop_source stop;
  std::thread stopper([&] {
    while (server.requests() == 0) std::this_thread::sleep_for(milliseconds(1));
    stop.request_stop();
  });
  const auto start = std::chrono::steady_clock::now();
  EXPECT_EQ(
      api->watch(gvr::kConfigMaps, {}, [](WatchEvent) { return true; }, stop.get_token()).code(), Code::kCancelled);
  EXPECT_LT(std::chrono::steady_clock::now() - start, milliseconds(5'000));
  stopper.join();
}

}  // namespace
}  // namespace fairlead::kube
