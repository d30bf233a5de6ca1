#include "server/bootstrap/quorum_probe.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>

#include "server/io/real/world.h"
#include "server/net/server.h"
#include "server/tls/test_pki.h"

namespace fairlead::server {
namespace {

using tls::test::Cert;
using tls::test::make_cert;

constexpr const char* kPage =
    R"([{"id":4785989427610656417,"peerURLs":["http://127.0.0.1:1"],"name":"m1","clientURLs":["http://127.0.0.1:9"]},)"
    R"({"id":10335757225087683268,"peerURLs":["http://127.0.0.1:3","http://127.0.0.1:2"],"isLearner":true}])";

TEST(Join, ReadsThePageOfAMember) {
  auto join = read_members_page(kPage, "10fd0d884e1302c7");
  ASSERT_TRUE(join.is_ok());
  EXPECT_EQ(join->cluster.value, 0x10fd0d884e1302c7u);
  ASSERT_EQ(join->members.size(), 2u);
  EXPECT_EQ(join->members.at(MemberId(4785989427610656417u)).name, "m1");
  EXPECT_TRUE(join->members.at(MemberId(10335757225087683268u)).is_learner);
}

TEST(Join, RefusesWhatIsNoPage) {
  for (const char* body : {"", "{}", "[]", "[1]", "[{}]", R"([{"id":-1,"peerURLs":[]}])", R"([{"id":1,"peerURLs":1}])"})
    EXPECT_FALSE(read_members_page(body, "1").is_ok()) << body;
  EXPECT_FALSE(read_members_page(kPage, "").is_ok());
  EXPECT_FALSE(read_members_page(kPage, "xyz").is_ok());
}

TEST(Join, FindsItselfByItsUrlsInAnyOrder) {
  auto join = read_members_page(kPage, "1");
  ASSERT_TRUE(join.is_ok());
  InitialCluster cluster = {{"m1", {"http://127.0.0.1:1"}}, {"new", {"http://127.0.0.1:2", "http://127.0.0.1:3"}}};
  ASSERT_TRUE(find_self({cluster, "new", 1}, *join).is_ok());
  EXPECT_EQ(join->member.value, 10335757225087683268u);
}

TEST(Join, SaysWhatDoesNotFit) {
  auto join = *read_members_page(kPage, "1");
  InitialCluster cluster = {{"m1", {"http://127.0.0.1:1"}}, {"new", {"http://127.0.0.1:2", "http://127.0.0.1:3"}}};
  auto text = [&](const InitialCluster& c, const std::string& name, size_t learners_max) {
    return std::string(find_self({c, name, learners_max}, join).message());
  };
  EXPECT_NE(text(cluster, "other", 1).find("couldn't find local name"), std::string::npos);
  EXPECT_EQ(text(cluster, "new", 0), "membership: too many learner members in cluster");
  InitialCluster fewer = {{"new", {"http://127.0.0.1:2", "http://127.0.0.1:3"}}};
  EXPECT_NE(text(fewer, "new", 1).find("member count is unequal"), std::string::npos);
  cluster["m1"] = {"http://127.0.0.1:7"};
  EXPECT_NE(text(cluster, "new", 1).find("no match found for existing member (426b4006f3821ea1"), std::string::npos);
}

// Host names of --initial-cluster, where the cluster knows addresses.
TEST(Join, FindsItselfByTheAddressesOfNames) {
  struct Hosts final : discovery::Resolver {
    Result<std::vector<discovery::SrvRecord>> srv(const std::string&) override { return not_found("none"); }
    Result<std::vector<std::string>> addresses(const std::string& host, const std::string& port) override {
      if (host == "late.example") return unavailable("resolve late.example: no answer");
      return std::vector<std::string>{"10.0.0.9:" + port, (host == "db1.example" ? "127.0.0.1" : host) + ":" + port};
    }
  } hosts;
  auto join = *read_members_page(kPage, "1");
  std::vector<std::string> own = {"http://127.0.0.1:2", "http://127.0.0.1:3"};
  EXPECT_FALSE(find_self({{{"m1", {"http://db1.example:1"}}, {"new", own}}, "new", 1}, join).is_ok());
  EXPECT_TRUE(find_self({{{"m1", {"http://db1.example:1"}}, {"new", own}}, "new", 1}, join, &hosts).is_ok());
  EXPECT_EQ(join.member.value, 10335757225087683268u);
  for (const char* other : {"https://db1.example:1", "http://db1.example:7"})
    EXPECT_EQ(find_self({{{"m1", {other}}, {"new", own}}, "new", 1}, join, &hosts).code(), Code::kFailedPrecondition);
  EXPECT_EQ(find_self({{{"m1", {"http://late.example:1"}}, {"new", own}}, "new", 1}, join, &hosts).code(),
            Code::kUnavailable);
}

// A member that tells who belongs to its cluster, and one that asks it, over sockets.
class JoinOverNet : public testing::Test {
 protected:
  JoinOverNet() : dir(testing::TempDir() + "join-" + std::to_string(getpid())) {
    std::filesystem::create_directories(dir);
    auto made = io::RealWorld::create({});
    CHECK(made.is_ok());
    real = *std::move(made);
    world = real->world();
    gate = std::make_shared<tls::Gate>(world.workers);
    router.set_http([this](const net::HttpRequest& request, net::HttpReplyPtr reply) {
      asked.push_back(request.path);
      net::HttpResponse page = net::HttpResponse::json(200, members);
      page.headers.emplace_back("X-Etcd-Cluster-ID", "10fd0d884e1302c7");
      reply->send(std::move(page));
    });
    server.emplace(world, net::ServerOptions{});
  }
  ~JoinOverNet() override {
    server.reset();
    std::filesystem::remove_all(dir);
  }

  std::string file(const std::string& name, const std::string& text) {
    std::ofstream(dir + "/" + name) << text;
    return dir + "/" + name;
  }
  std::shared_ptr<tls::Context> context(const tls::Config& config) {
    auto made = tls::Context::create(world, config);
    CHECK(made.is_ok());
    return *made;
  }
  // Joins the member at this URL; "" or why not.
  std::string ask(const std::string& url, const tls::Config& tls = {}) {
    members = R"([{"id":1,"peerURLs":[")" + url + R"("]},{"id":2,"peerURLs":["http://127.0.0.1:2"]}])";
    std::optional<Result<node::Config::Join>> outcome;
    JoinQuestion question(
        world,
        [&]() -> Result<tls::DialOptions> {
          return tls::DialOptions{context(tls), gate};
        },
        {discovery::system_resolver(), &real->lookups()}, {{{"m1", {url}}, {"new", {"http://127.0.0.1:2"}}}, "new", 1},
        [&](Result<node::Config::Join> join) { outcome = std::move(join); });
    while (!outcome) real->loop().run_turn(io::kSecond);
    if (outcome->is_ok()) EXPECT_EQ((*outcome)->member.value, 2u);
    return std::string(outcome->status().message());
  }

  std::string dir;
  std::unique_ptr<io::RealWorld> real;
  io::World world;
  std::shared_ptr<tls::Gate> gate;
  net::Router router;
  std::optional<net::Server> server;
  std::string members;
  std::vector<std::string> asked;
};

TEST_F(JoinOverNet, AsksOverTcpAndUnixSockets) {
  auto tcp = server->listen("127.0.0.1:0", router);
  ASSERT_TRUE(tcp.is_ok());
  EXPECT_EQ(ask("http://" + *tcp), "");
  ASSERT_TRUE(server->listen("unix:" + dir + "/socket", router).is_ok());
  EXPECT_EQ(ask("unix://" + dir + "/socket"), "");
  EXPECT_EQ(asked, (std::vector<std::string>{"/members", "/members"}));
}

// The same rules as for every other connection between members: chains, partial chains, revocation, allowed names.
TEST_F(JoinOverNet, AsksByTheTlsOfMembers) {
  Cert root = make_cert({.common_name = "root", .authority = true}, nullptr);
  Cert issuing = make_cert({.common_name = "issuing", .serial = 3, .authority = true}, &root);
  Cert member = make_cert({.common_name = "member", .serial = 4}, &issuing);
  tls::Config tls;
  tls.cert_file = file("member.crt", member.cert_pem + issuing.cert_pem);
  tls.key_file = file("member.key", member.key_pem);
  tls.trusted_ca_file = file("root.crt", root.cert_pem);
  tls.client_cert_auth = true;
  auto address = server->listen("127.0.0.1:0", router, tls::ListenOptions{.context = context(tls), .gate = gate});
  ASSERT_TRUE(address.is_ok());
  std::string url = "https://" + *address;
  EXPECT_EQ(ask(url, tls), "");

  tls::Config other = tls;
  other.trusted_ca_file = file("issuing.crt", issuing.cert_pem);  // no root at all
  EXPECT_EQ(ask(url, other), "");
  other = tls;
  other.crl_file = file("crl", tls::test::make_crl(issuing, {4}, false));
  EXPECT_NE(ask(url, other).find("certificate serial 04 revoked"), std::string::npos);
  other = tls;
  other.allowed_names = {"somebody"};
  EXPECT_NE(ask(url, other).find("client certificate authentication failed"), std::string::npos);
}

TEST_F(JoinOverNet, SaysWhyNobodyHasAnswered) {
  std::string why = ask("http://127.0.0.1:1");
  EXPECT_NE(why.find("could not retrieve cluster information"), std::string::npos) << why;
  EXPECT_NE(why.find("refused"), std::string::npos) << why;
}

// Three members, of which this one was forced to go on alone.
TEST_F(JoinOverNet, AMajorityThatAnswersIsNotLeftBehind) {
  auto address = server->listen("127.0.0.1:0", router);
  ASSERT_TRUE(address.is_ok());
  auto outcome_of = [&](uint64_t cluster, const std::vector<std::string>& others) {
    state::MemberMap members;
    members[MemberId(1)].id = MemberId(1);
    for (const std::string& url : others) {
      MemberId id(members.size() + 1);
      members[id].id = id;
      members[id].name = "m" + std::to_string(id.value);
      members[id].peer_urls = {url};
    }
    std::optional<Status> outcome;
    QuorumProbe question(
        world, [] { return Result<tls::DialOptions>(unavailable("no certificate")); }, ClusterId(cluster), MemberId(1),
        members, [&](Status status) { outcome = std::move(status); });
    while (!outcome) real->loop().run_turn(io::kSecond);
    return std::string(outcome->message());
  };
  const std::string there = "http://" + *address, gone = "http://127.0.0.1:1";
  constexpr uint64_t kCluster = 0x10fd0d884e1302c7;
  EXPECT_NE(outcome_of(kCluster, {there, gone}).find("reachable peers (m2) are a majority"), std::string::npos);
  EXPECT_EQ(outcome_of(kCluster, {gone, gone}), "") << "they are lost";
  EXPECT_EQ(outcome_of(kCluster + 1, {there, there}), "") << "the addresses belong to another cluster now";
  EXPECT_EQ(outcome_of(kCluster, {there, gone, gone, gone}), "") << "two of five";
  EXPECT_EQ(outcome_of(kCluster, {}), "") << "it is alone already";
  EXPECT_EQ(outcome_of(kCluster, {"https://127.0.0.1:1", gone}), "");
}

}  // namespace
}  // namespace fairlead::server
