// Tests the v2 protocol against unusual responses. server/sim and e2e/interop test it against real members.
#include "server/discovery/token_url.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <array>

#include "base/text.h"
#include "server/discovery/http_call.h"
#include "server/discovery/rendezvous.h"
#include "server/io/sim/world.h"
#include "server/net/http_exchange.h"
#include "server/net/server.h"

namespace fairlead::discovery {
namespace {

using io::kSecond;
using net::HttpResponse;

constexpr const char* kToken = "http://10.0.0.100:2379/t";
constexpr const char* kNotFound = R"({"errorCode":100,"message":"Key not found"})";

// Serves the token /t on ports 2379 and 2380.
class Service {
 public:
  using Hook = std::function<bool(const net::HttpRequest&, net::HttpReplyPtr&)>;  // returns true if handled

  explicit Service(const io::World& world) : world_(world), server_(world_, net::ServerOptions{}) {
    router_.set_http([this](net::HttpRequest request, net::HttpReplyPtr reply) {
      requests.push_back(request);
      if (!hook || !hook(request, reply)) serve(request, std::move(reply));
    });
    CHECK(server_.listen("10.0.0.100:2379", router_).is_ok());
    CHECK(server_.listen("10.0.0.100:2380", router_).is_ok());
  }
  ~Service() { held.clear(); }

  void add(const std::string& id, const std::string& contents) {
    entries.push_back({id, contents, ++index_});
    for (auto& reply : std::exchange(held, {})) {
      reply->send_chunk(Bytes::copy(R"({"action":"create","node":{}})"));
      reply->end();
    }
  }

  size_t count(const std::string& part) const {
    return static_cast<size_t>(std::count_if(requests.begin(), requests.end(), [&](const net::HttpRequest& r) {
      return (r.method + " " + r.target).find(part) != std::string::npos;
    }));
  }

  std::optional<std::string> size = "2";
  std::vector<Entry> entries;
  std::vector<net::HttpRequest> requests;
  std::vector<net::HttpReplyPtr> held;
  Hook hook;

 private:
  void serve(const net::HttpRequest& request, net::HttpReplyPtr reply) {
    if (request.method == "PUT") {
      const std::string id = request.path.substr(3);
      if (std::any_of(entries.begin(), entries.end(), [&](const Entry& e) { return e.id == id; }))
        return reply->send(HttpResponse::json(412, R"({"errorCode":105})"));
      net::HttpRequest form;
      form.query = request.body;
      add(id, form.query_values("value").at(0));
      return reply->send(HttpResponse::json(201, R"({"node":{}})"));
    }
    if (!size) return reply->send(HttpResponse::json(404, kNotFound));
    if (request.path == "/t/_config/size")
      return reply->send(HttpResponse::json(200, R"({"node":{"value":)" + json_string(*size) + "}}"));
    if (request.query_values("wait").empty()) return list(*reply);
    if (std::stoull(request.query_values("waitIndex").at(0)) <= index_)
      return reply->send(HttpResponse::json(200, "{}"));
    reply->send_head(HttpResponse::json(200, ""));
    held.push_back(std::move(reply));
  }

  // Newest first, in chunks.
  void list(net::HttpReply& reply) const {
    HttpResponse head = HttpResponse::json(200, R"({"node":{"dir":true,"nodes":[{"key":"/t/_config","dir":true})");
    head.headers = {{"X-Etcd-Index", std::to_string(index_)}};
    reply.send_head(std::move(head));
    for (auto e = entries.rbegin(); e != entries.rend(); ++e)
      reply.send_chunk(Bytes::take(R"(,{"key":"/t/)" + e->id + R"(","value":)" + json_string(e->contents) +
                                   R"(,"createdIndex":)" + std::to_string(e->created) + "}"));
    reply.send_chunk(Bytes::copy("]}}"));
    reply.end();
  }

  uint64_t index_ = 7;
  io::World world_;
  net::Router router_;
  net::Server server_;
};

struct Urls : testing::Test {
  Urls() : sim(1) {
    sim.add_host("10.0.0.100");
    sim.add_host("10.0.0.1");
    service = std::make_unique<Service>(sim.start_process(0));
    world = sim.start_process(1);
    sim.set_log(io::LogLevel::kInfo, false);
    request.url = kToken;
  }
  ~Urls() override {
    rendezvous.reset();
    service.reset();
  }

  // Starts or restarts the server.
  void start(io::Nanos time = kSecond) {
    found.reset();
    sim.post(1, [this] {
      rendezvous.reset();
      auto registry = registry_of_url(world, request);
      if (!registry.is_ok()) return void(found = registry.status());
      rendezvous = std::make_unique<Rendezvous>(world, *std::move(registry), candidate,
                                                [this](Result<PeerMap> result) { found = std::move(result); });
    });
    sim.run_for(time);
  }
  void another_registers(const std::string& id = "b", const std::string& contents = "b=http://b:1") {
    sim.post(0, [=, this] { service->add(id, contents); });
    sim.run_for(2 * kSecond);
  }
  // Sets the response for the next requests whose target contains `part`.
  void answer(const std::string& part, int times, const HttpResponse& response) {
    service->hook = [=](const net::HttpRequest& r, net::HttpReplyPtr& reply) mutable {
      if (r.target.find(part) == std::string::npos || times-- <= 0) return false;
      reply->send(response);
      return true;
    };
  }
  static HttpResponse redirect(const std::string& location) {
    HttpResponse response = HttpResponse::text(307, "");
    response.headers = {{"Location", location}};
    return response;
  }
  size_t logged(const std::string& part) const {
    const auto& lines = sim.log_lines();
    return static_cast<size_t>(
        std::count_if(lines.begin(), lines.end(), [&](const auto& l) { return l.find(part) != std::string::npos; }));
  }
  std::string outcome() const {
    return !found ? "waits" : found->is_ok() ? "ok" : std::string(found->status().message());
  }
  testing::AssertionResult outcome_contains(const std::string& part) const {
    if (outcome().find(part) != std::string::npos) return testing::AssertionSuccess();
    return testing::AssertionFailure() << outcome();
  }

  io::sim::SimWorld sim;
  io::World world;
  std::unique_ptr<Service> service;
  UrlRequest request;
  std::optional<Candidate> candidate =
      Candidate{"a &", {"http://a:1", "http://a:2"}, [](const auto&) { return MemberId(0xa); }, "/data"};
  std::unique_ptr<Rendezvous> rendezvous;
  std::optional<Result<PeerMap>> found;
};

TEST_F(Urls, RegistersAndWaitsFromTheNextIndex) {
  request.url = "http://10.0.0.100:2379//t/?key=1";
  start();
  EXPECT_EQ(outcome(), "waits");
  EXPECT_EQ(service->count("PUT /t/a?prevExist=false&key=1"), 1U);
  EXPECT_EQ(service->count("GET /t?recursive=true&wait=true&waitIndex=9&key=1"), 1U);
  EXPECT_EQ(service->count("GET"), service->count("quorum=true") + 1);
  EXPECT_EQ(service->entries.at(0).contents, "a &=http://a:1,a &=http://a:2");
  another_registers();
  ASSERT_EQ(outcome(), "ok");
  EXPECT_EQ(**found, (PeerMap{{"a &", {"http://a:1", "http://a:2"}}, {"b", {"http://b:1"}}}));
}

TEST_F(Urls, LogsWhileWaiting) {
  start(6 * kWaitingInterval + kSecond);
  EXPECT_EQ(logged("waiting for peers"), 7U);
  EXPECT_EQ(logged("retry"), 0U);
  service->size = "1";  // a correction
  sim.run_for(kWaitingInterval);
  EXPECT_EQ(outcome(), "ok");
}

TEST_F(Urls, TheOldestEntriesAreTheMembers) {
  for (const char* id : {"d", "c", "b"}) another_registers(id, std::string(id) + "=http://" + id + ":1");
  start();
  EXPECT_TRUE(found && is_cluster_full(found->status())) << outcome();
  EXPECT_FALSE(world.disk->exists("/data"));
  candidate.reset();
  start();
  ASSERT_EQ(outcome(), "ok");
  EXPECT_EQ(**found, (PeerMap{{"c", {"http://c:1"}}, {"d", {"http://d:1"}}}));
  EXPECT_EQ(service->count("PUT"), 0U);
}

TEST_F(Urls, LosingTheRaceForTheLastSlotReportsFull) {
  another_registers();
  service->hook = [this](const net::HttpRequest& r, net::HttpReplyPtr&) {
    if (r.method == "PUT") service->add("c", "c=http://c:1");
    return false;
  };
  start();
  EXPECT_TRUE(found && is_cluster_full(found->status())) << outcome();
}

TEST_F(Urls, ResumesAfterRestartButNotAfterDataLoss) {
  start();
  start();
  EXPECT_EQ(outcome(), "waits");
  candidate->data_dir = "/other";
  start();
  EXPECT_TRUE(outcome_contains("curl -X DELETE http://10.0.0.100:2379/t/a"));
  another_registers();
  start();
  EXPECT_TRUE(outcome_contains("the cluster of this token has formed"));
  EXPECT_FALSE(is_cluster_full(found->status()));
  candidate->data_dir = "/data";
  start();
  EXPECT_EQ(outcome(), "ok");
  candidate->name = "renamed";
  start();
  EXPECT_TRUE(outcome_contains("keep its --name"));
  EXPECT_EQ(service->count("PUT"), 1U);
}

TEST_F(Urls, FirstOfTwoIdenticalServersKeepsItsEntry) {
  service->hook = [this](const net::HttpRequest& r, net::HttpReplyPtr&) {
    if (r.method == "PUT") service->add("a", candidate->entry().contents);
    return false;
  };
  for (int i = 0; i < 2; ++i) {
    start();
    EXPECT_TRUE(outcome_contains("found duplicate id"));
  }
}

TEST_F(Urls, RegistrationSurvivesALostResponse) {
  service->size = "1";
  net::HttpReplyPtr unanswered;
  service->hook = [&](const net::HttpRequest& r, net::HttpReplyPtr& reply) {
    if (r.method != "PUT") return false;
    if (unanswered) return service->add("a", candidate->entry().contents), false;  // the first one, applied late
    unanswered = std::move(reply);
    return true;
  };
  start(20 * kSecond);
  EXPECT_EQ(outcome(), "ok");
  EXPECT_EQ(logged("request timed out after 7s"), 1U);
}

TEST_F(Urls, ConflictsFailBeforeRegistration) {
  const std::vector<std::array<std::string, 3>> cases = {
      {"b", "a &=http://b:1", "found duplicate name"},
      {"b", "b=http://a:2", "has duplicate url"},
      {"b", "nonsense", "invalid peer URL"},
      {"b", "b=http://b:1,c=http://c:1", "invalid peer URL"},
      {"82672cfad2787db5", "b=http://b:1", "exactly the same --discovery"}};
  for (const auto& [id, contents, error] : cases) {
    service->entries = {{id, contents, 1}};
    start();
    EXPECT_TRUE(outcome_contains(error));
  }
  service->entries.clear();
  candidate->name = "a=b";
  start();
  EXPECT_TRUE(outcome_contains("--name must contain neither"));
  EXPECT_EQ(service->count("PUT"), 0U);
}

TEST_F(Urls, ReportsALaterDuplicateName) {
  service->size = "3";
  start();
  another_registers("b", "a &=http://b:1");
  EXPECT_EQ(outcome(), "waits");
  another_registers("c", "c=http://c:1");
  EXPECT_TRUE(outcome_contains("found duplicate name"));
  EXPECT_TRUE(outcome_contains("curl -X DELETE http://10.0.0.100:2379/t/b"));
}

TEST_F(Urls, Sizes) {
  for (const char* bad : {"0", "-1", "three", "", "3 ", "1025"}) {
    service->size = bad;
    start();
    EXPECT_TRUE(outcome_contains("size key is bad")) << bad;
  }
  service->size.reset();
  start();
  EXPECT_TRUE(outcome_contains("size key not found"));
  EXPECT_TRUE(outcome_contains("curl -X PUT http://10.0.0.100:2379/t/_config/size -d value=3"));
}

TEST_F(Urls, TokenOrEntryVanishes) {
  start();
  service->entries.clear();
  sim.run_for(kWaitingInterval);
  EXPECT_TRUE(outcome_contains("the entry of this server was removed"));
  start();
  service->size.reset();
  sim.run_for(kWaitingInterval);
  EXPECT_TRUE(outcome_contains("has expired or was deleted"));
}

TEST_F(Urls, BacksOffUpToALimit) {
  service->size = "1";
  for (const int status : {503, 429}) {
    answer("/t", 7, HttpResponse::text(status, "<html>later</html>"));
    start(125 * kSecond);
    EXPECT_EQ(outcome(), "waits");
    sim.run_for(2 * kSecond);  // 2 + 4 + 8 + 16 + 3 * 32
    EXPECT_EQ(outcome(), "ok");
    EXPECT_EQ(logged("status " + std::to_string(status)), 7U);
  }
}

TEST_F(Urls, BacksOffFromARegistrationThatKeepsFailing) {
  answer("prevExist", 100, HttpResponse::json(500, R"({"errorCode":300})"));
  start(60 * kSecond);
  EXPECT_EQ(service->count("PUT"), 5U);
}

TEST_F(Urls, RetriesRefusedConnections) {
  request.url = "http://user:secret@10.0.0.100:1/t";
  start(10 * kSecond);
  EXPECT_EQ(logged("retry connecting"), 3U);
  EXPECT_EQ(logged("secret"), 0U);
}

TEST_F(Urls, TruncatedResponsesAreUnavailable) {
  // Delivers `data` and then the end of the stream.
  struct FixedStream : io::Stream {
    void set_handler(io::StreamHandler* h) override { handler = h; }
    io::IoResult read(std::span<char> into) override {
      io::IoResult result;
      result.bytes = std::exchange(data, {}).copy(into.data(), into.size());
      result.eof = result.bytes == 0;
      return result;
    }
    io::IoResult writev(std::span<const std::string_view>) override { return {}; }
    void shutdown_write() override {}
    void pause_reading(bool) override {}
    std::string peer_address() const override { return {}; }
    std::string local_address() const override { return {}; }
    io::StreamHandler* handler = nullptr;
    std::string data;
  };
  const std::string complete = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\n{}\r\n0\r\n\r\n";
  for (size_t n = 0; n <= complete.size(); ++n) {
    auto owned = std::make_unique<FixedStream>();
    FixedStream& stream = *owned;
    stream.data = complete.substr(0, n);
    std::optional<Code> code;
    const net::HttpExchange exchange(*world.loop, std::move(owned), net::http_get("h", "/"), 0,
                                     [&](const Result<HttpResponse>& response) { code = response.code(); });
    while (stream.handler) stream.handler->on_readable();
    sim.run_for(kSecond);
    EXPECT_EQ(code, n == complete.size() ? Code::kOk : Code::kUnavailable) << n;
  }
}

TEST_F(Urls, WaitsThatEndAtOnceAreSpaced) {
  for (const HttpResponse& response : {HttpResponse::json(400, R"({"errorCode":401})"), HttpResponse::json(200, "")}) {
    service->requests.clear();
    answer("wait=true", 1000, response);
    start(5 * kIdleWaitMin);
    EXPECT_EQ(service->count("wait=true"), 5U);
    EXPECT_EQ(outcome(), "waits");
  }
  another_registers();
  EXPECT_EQ(outcome(), "ok");
  EXPECT_EQ(logged("retry"), 0U);
}

TEST_F(Urls, RejectsResponsesOfOtherServices) {
  for (const HttpResponse& response :
       {HttpResponse::text(200, "<html>"), HttpResponse::text(404, "404 page not found"),
        HttpResponse::json(200, "[1]"), HttpResponse::json(200, R"({"node":7})"),
        HttpResponse::json(200, R"({"node":{"value":"x","nodes":[1,null]}})"),
        HttpResponse::json(200, std::string(100'000, '[')),
        HttpResponse::text(200, std::string(kResponseBytesMax + 1, 'x')), redirect("ftp://x/"), redirect("/t")}) {
    answer("/t", 100, response);
    start();
    EXPECT_TRUE(outcome_contains("bad discovery endpoint"));
  }
  answer("prevExist", 1, HttpResponse::json(401, R"({"errorCode":110})"));
  start();
  EXPECT_TRUE(outcome_contains("--discovery-user"));
}

TEST_F(Urls, RedirectsKeepTheBodyAndCredentialsStayAtTheirOrigin) {
  service->size = "1";
  request.url = "http://me:p%40ss@10.0.0.100:2379/old";
  service->hook = [](const net::HttpRequest& r, net::HttpReplyPtr& reply) {
    const bool at_origin = r.header("host") == "10.0.0.100:2379";
    EXPECT_EQ(r.header("authorization"), at_origin ? "Basic " + base64("me:p@ss") : "");
    if (!at_origin) return false;
    const std::string rest = r.target.substr(4);
    reply->send(redirect(r.path.starts_with("/old") ? "/mid" + rest : "http://10.0.0.100:2380/t" + rest));
    return true;
  };
  start();
  EXPECT_EQ(outcome(), "ok");
}

TEST_F(Urls, UrlsThatCannotWork) {
  for (const char* url : {"10.0.0.100:2379/t", "ftp://x/t", "http:///t", "http://x:99999/t", "http://x/a b", "http://x",
                          "http://x/", "https://x/new?size=3"}) {
    request.url = url;
    start();
    EXPECT_TRUE(outcome_contains("invalid URL: --discovery ")) << url;
  }
  request.url = kToken;
  request.proxy = "socks5://x:1080";
  start();
  EXPECT_TRUE(outcome_contains("invalid URL: --discovery-proxy"));
}

TEST_F(Urls, NothingIsRegisteredWithoutItsClaim) {
  sim.disk(1).fail_next_sync(1);
  start();
  EXPECT_TRUE(outcome_contains("cannot write to the data directory"));
  EXPECT_EQ(service->count("PUT"), 0U);
}

}  // namespace
}  // namespace fairlead::discovery
