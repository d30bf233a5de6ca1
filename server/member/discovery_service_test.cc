// Tests the discovery service on three members over the simulated network.
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <deque>
#include <optional>
#include <set>

#include "base/text.h"
#include "server/api/proto_util.h"
#include "server/discovery_service/token.h"
#include "server/discovery_service/v3_watch.h"
#include "server/io/sim/world.h"
#include "server/member/member.h"
#include "server/net/client.h"

namespace fairlead::server_member {
namespace {

namespace service = discovery_service;
namespace v2 = state::v2;

constexpr size_t kMembers = 3;
constexpr io::Nanos kPatience = 30 * io::kSecond;
constexpr const char* kUnknown = "0123456789abcdef0123456789abcdef";

std::string host_of(size_t member) { return "10.0.0." + std::to_string(member + 1); }
bool has(std::string_view text, std::string_view part) { return text.find(part) != std::string_view::npos; }
std::string v3_key(const std::string& token, const std::string& key) { return "/_etcd/registry/" + token + key; }
std::string peer(const std::string& name) { return name + "=http://" + name + ":2380"; }

// One request on a connection of its own.
struct Http : io::StreamHandler {
  void on_connected() override { on_writable(); }
  void on_writable() override {
    for (size_t taken = 1; taken > 0 && !unsent.empty(); unsent.erase(0, taken)) {
      const std::string_view bytes = unsent;
      taken = stream->writev({&bytes, 1}).bytes;
    }
  }
  void on_readable() override {
    std::array<char, 4096> buffer{};
    const io::IoResult got = stream->read(buffer);
    text.append(buffer.data(), got.bytes);
    ended = got.eof || !got.error.is_ok();
    if (ended) stream->set_handler(nullptr);
  }
  int status() const { return text.empty() ? 0 : std::stoi(text.substr(std::string_view("HTTP/1.1 ").size())); }
  std::string body() const { return text.substr(text.find("\r\n\r\n") + 4); }

  std::unique_ptr<io::Stream> stream;
  std::string unsent, text;
  bool ended = false;
};

// One gRPC call on a connection of its own.
struct Call : net::ClientCallHandler {
  void on_message(net::ClientCall&, Bytes message) override { messages.push_back(std::move(message)); }
  void on_end(net::ClientCall&, const Status& end) override {
    status = end;
    ended = true;
  }
  template <typename Message>
  Message message(size_t i = 0) const {
    Message out;
    EXPECT_TRUE(i < messages.size() && api::parse(messages[i], out).is_ok()) << status.to_string();
    return out;
  }
  etcdserverpb::WatchResponse watch_response(size_t i) const { return message<etcdserverpb::WatchResponse>(i); }

  std::vector<Bytes> messages;
  Status status;
  bool ended = false;
  net::ClientCall* call = nullptr;
  std::unique_ptr<net::Client> client;
};

Bytes watch_request(const std::string& prefix, int64_t start_revision) {
  etcdserverpb::WatchRequest request;
  request.mutable_create_request()->set_key(prefix);
  request.mutable_create_request()->set_range_end(prefix_end(prefix));
  request.mutable_create_request()->set_start_revision(start_revision);
  return api::serialize(request);
}

class DiscoveryServiceTest : public testing::Test {
 protected:
  DiscoveryServiceTest() {
    options_.dedicated = true;
    for (size_t i = 0; i < kMembers; ++i) {
      hosts_.at(i) = sim_.add_host(host_of(i));
      sim_.disk(hosts_.at(i)).make_durable_dir("/vol");
    }
    sim_.on_process_end = [this](io::sim::HostId host, io::sim::End) {
      if (host != user_host_) members_.at(std::ranges::find(hosts_, host) - hosts_.begin()).reset();
    };
  }
  ~DiscoveryServiceTest() override {
    sim_.on_process_end = [](io::sim::HostId, io::sim::End) {};
  }

  bool wait(const std::function<bool()>& condition, io::Nanos step = io::kMillisecond) {
    for (const io::Nanos end = sim_.now() + kPatience; !condition() && sim_.now() < end;) sim_.run_for(step);
    return condition();
  }

  // ---- members

  void start(size_t i) {
    Settings s;
    s.node.name = "m" + std::to_string(i);
    s.node.data_dir = "/vol/data";
    for (size_t j = 0; j < kMembers; ++j)
      s.node.initial_cluster["m" + std::to_string(j)] = {"http://" + host_of(j) + ":2380"};
    s.node.advertise_client_urls = {"http://" + host_of(i) + ":2379"};
    s.node.log_first_segment_bytes = s.node.log_segment_bytes = 256 << 10;
    s.node.free_space_floor_bytes = s.node.ballast_bytes = 0;
    s.listeners.peer.endpoints = {{host_of(i) + ":2380"}};
    s.listeners.client.endpoints = {{host_of(i) + ":2379"}};
    s.discovery_service = options_;
    ready_.at(i) = false;
    members_.at(i) = std::make_unique<Member>(sim_.start_process(hosts_.at(i)), s);
    sim_.post(hosts_.at(i), [this, i] {
      EXPECT_TRUE(members_.at(i)->start({.on_ready = [this, i](const Status&) { ready_.at(i) = true; }}).is_ok());
    });
  }

  void start_all() {
    for (size_t i = 0; i < kMembers; ++i)
      if (!members_.at(i)) start(i);
    ASSERT_TRUE(wait([&] { return std::ranges::count(ready_, true) == kMembers && leader() < kMembers; }));
    ASSERT_TRUE(wait([&] { return node(leader()).state().feature_level() >= state::kLevelV2; }));
  }

  void crash(size_t i) {
    sim_.end_process(hosts_.at(i), io::sim::End::kPowerCut);
    ready_.at(i) = false;
  }
  node::Node& node(size_t i) { return members_.at(i)->node(); }
  const v2::Tree& tree(size_t i) { return node(i).state().v2(); }
  size_t leader() {
    size_t i = 0;
    while (i < kMembers && !(ready_.at(i) && node(i).is_leader())) ++i;
    return i;
  }

  // Writes to the v2 tree as an administrator would through /v2/keys.
  void write_v2(v2::Method method, const std::string& path, size_t times = 1) {
    const size_t at = leader();
    size_t written = 0;
    sim_.post(hosts_.at(at), [&] {
      const v2::Command command{.method = method, .path = path, .value = "v", .recursive = true};
      for (size_t i = 0; i < times; ++i) node(at).v2().write(command, [&](const v2::Outcome&) { ++written; });
    });
    ASSERT_TRUE(wait([&] { return written == times; }));
  }

  size_t directories(size_t i) {
    size_t count = 0;
    for (auto child = tree(i).next_child(service::kRegistryPath, {}); child; ++count)
      child = tree(i).next_child(service::kRegistryPath, child->path);
    return count;
  }

  // ---- HTTP

  Http& begin(size_t member, const std::string& method, const std::string& target) {
    Http& http = requests_.emplace_back();
    http.unsent = method + " " + target + " HTTP/1.1\r\nHost: service\r\nConnection: close\r\n\r\n";
    sim_.post(user_host_, [this, &http, member] {
      http.stream = user_.net->connect(host_of(member) + ":2379");
      http.stream->set_handler(&http);
    });
    return http;
  }

  Http& finish(Http& http) {
    EXPECT_TRUE(wait([&] { return http.ended; })) << http.text;
    return http;
  }
  Http& ask(size_t member, const std::string& method, const std::string& target) {
    return finish(begin(member, method, target));
  }

  std::string new_token(size_t size = 3, size_t member = 0) {
    const Http& http = ask(member, "GET", "/new?size=" + std::to_string(size));
    EXPECT_EQ(http.status(), 200) << http.text;
    return http.body().substr(std::string_view("http://service/").size());
  }

  Http& begin_entry(size_t member, const std::string& token, const std::string& id, const std::string& value) {
    return begin(member, "PUT", "/" + token + "/" + id + "?prevExist=false&value=" + value);
  }
  int add(const std::string& token, const std::string& id, size_t member = 0) {
    return finish(begin_entry(member, token, id, peer(id))).status();
  }

  // Starts a long poll and waits for the response headers.
  Http& poll(size_t member, const std::string& token, uint64_t index) {
    Http& http = begin(member, "GET", "/" + token + "?wait=true&recursive=true&waitIndex=" + std::to_string(index));
    EXPECT_TRUE(wait([&] { return has(http.text, "\r\n\r\n"); }));
    return http;
  }
  uint64_t next_index() { return tree(leader()).index() + 1; }

  int metric(size_t member, const std::string& name) {
    const std::string page = ask(member, "GET", "/metrics").text, line = "\nfairlead_discovery_" + name + " ";
    return std::stoi(page.substr(page.find(line) + line.size()));
  }
  int refused(size_t member, const std::string& reason) {
    return metric(member, "refused_total{reason=\"" + reason + "\"}");
  }

  // ---- gRPC

  Call& open(size_t member, const std::string& method, const std::vector<Bytes>& requests) {
    Call& c = calls_.emplace_back();
    sim_.post(user_host_, [this, &c, member, method, requests] {
      c.client = std::make_unique<net::Client>(*user_.loop, user_.net->connect(host_of(member) + ":2379"),
                                               net::ClientOptions());
      c.call = &c.client->open("/etcdserverpb." + method, &c);
      for (const Bytes& request : requests) c.call->send_message(request);
      if (method != "Watch/Watch") c.call->half_close();
    });
    return c;
  }

  Call& finish(Call& call) {
    EXPECT_TRUE(wait([&] { return call.ended; }));
    return call;
  }
  bool wait_for_messages(const Call& call, size_t count) {
    return wait([&] { return call.messages.size() >= count; });
  }

  Call& begin_put(size_t member, const std::string& key, const std::string& value) {
    etcdserverpb::PutRequest request;
    request.set_key(key);
    request.set_value(value);
    return open(member, "KV/Put", {api::serialize(request)});
  }
  Status put(const std::string& key, const std::string& value) { return finish(begin_put(0, key, value)).status; }

  Call& range(const std::string& key, const std::string& end) {
    etcdserverpb::RangeRequest request;
    request.set_key(key);
    request.set_range_end(end);
    return finish(open(1, "KV/Range", {api::serialize(request)}));
  }
  etcdserverpb::RangeResponse get_prefix(const std::string& prefix) {
    return range(prefix, prefix_end(prefix)).message<etcdserverpb::RangeResponse>();
  }

  Call& watch(size_t member, const std::string& token, int64_t start_revision = 0) {
    Call& call = open(member, "Watch/Watch", {watch_request(v3_key(token, "/members"), start_revision)});
    EXPECT_TRUE(wait([&] { return call.ended || !call.messages.empty(); }));
    return call;
  }

  io::sim::SimWorld sim_{1};
  io::sim::HostId user_host_ = sim_.add_host("10.0.1.1");
  io::World user_ = sim_.start_process(user_host_);
  service::Options options_;
  std::array<io::sim::HostId, kMembers> hosts_{};
  std::array<bool, kMembers> ready_{};
  std::array<std::unique_ptr<Member>, kMembers> members_;
  std::deque<Http> requests_;
  std::deque<Call> calls_;
};

// ---- tokens

TEST_F(DiscoveryServiceTest, ALaggingMemberServesANewToken) {
  start_all();
  const size_t first = leader(), late = (first + 1) % kMembers;
  sim_.clog_link(hosts_.at(first), hosts_.at(late), 300 * io::kMillisecond);
  const std::string token = new_token(5, first);
  EXPECT_EQ(service::leading_token(token), token);
  ASSERT_FALSE(service::has_token(tree(late), token));
  EXPECT_TRUE(has(ask(late, "GET", "/" + token + "/_config/size").body(), R"("value":"5")"));
}

TEST_F(DiscoveryServiceTest, TokensSurviveALeaderChangeAndAPowerCut) {
  start_all();
  const std::string token = new_token();
  ASSERT_EQ(add(token, "a"), 201);
  const size_t old_leader = leader(), other = (old_leader + 1) % kMembers;
  Http& waiting = poll(other, token, next_index());
  crash(old_leader);
  ASSERT_TRUE(wait([&] { return leader() < kMembers; }));
  ASSERT_EQ(add(token, "b", leader()), 201);
  EXPECT_TRUE(has(finish(waiting).body(), peer("b")));
  for (size_t i = 0; i < kMembers; ++i)
    if (i != old_leader) crash(i);
  start_all();
  for (size_t i = 0; i < kMembers; ++i) {
    const std::string listing = ask(i, "GET", "/" + token).body();
    EXPECT_TRUE(has(listing, peer("a")) && has(listing, peer("b"))) << listing;
    EXPECT_EQ(metric(i, "tokens"), 1);
  }
}

TEST_F(DiscoveryServiceTest, ACrashBetweenTheStepsOfMakingATokenLeavesNoToken) {
  options_.token_ttl = 20 * io::kSecond;
  options_.tokens_max = 1;
  start_all();
  const size_t first = leader(), asked = (first + 1) % kMembers;
  Http& http = begin(asked, "GET", "/new");
  ASSERT_TRUE(wait([&] { return directories(first) == 1; }, 10 * io::kMicrosecond));
  crash(asked);
  start_all();
  EXPECT_EQ(http.status(), 0);
  const std::string half_made(service::token_of_path(tree(first).next_child(service::kRegistryPath, {})->path));
  EXPECT_EQ(ask(asked, "GET", "/" + half_made).status(), 404);
  EXPECT_EQ(add(half_made, "a"), 404);
  EXPECT_EQ(metric(asked, "tokens"), 0);
  new_token();
  EXPECT_TRUE(wait([&] { return directories(first) == 0; }));
}

TEST_F(DiscoveryServiceTest, WithoutAQuorumErrorsAreRetryable) {
  start_all();
  const std::string token = new_token();
  crash(1);
  crash(2);
  EXPECT_EQ(ask(0, "GET", "/new").status(), 503);
  EXPECT_EQ(ask(0, "GET", "/" + token + "/_config/size").status(), 503);
  EXPECT_EQ(put(v3_key(token, "/members/a"), peer("a")).code(), Code::kUnavailable);
  EXPECT_EQ(refused(0, "unavailable"), 3);
  EXPECT_EQ(poll(0, token, tree(0).index() + 1).status(), 200);
}

TEST_F(DiscoveryServiceTest, AMemberWithDamagedDataServesNoToken) {
  start_all();
  const std::string token = new_token();
  const size_t first = leader(), damaged = (first + 1) % kMembers;
  sim_.post(hosts_.at(first), [&] {
    node(first).alarm_changes().change(state::AlarmAction::kActivate,
                                       {node(damaged).member_id(), state::AlarmType::kCorrupt},
                                       [](const Status&, const std::vector<state::Alarm>&) {});
  });
  ASSERT_TRUE(wait([&] { return api::is_fenced(node(damaged)); }));
  EXPECT_EQ(ask(damaged, "GET", "/" + token).status(), 503);
  EXPECT_EQ(poll(damaged, token, 2).status(), 503);
  EXPECT_EQ(watch(damaged, token).status.code(), Code::kUnavailable);
  EXPECT_EQ(add(token, "a", first), 201);
}

// ---- expiry

TEST_F(DiscoveryServiceTest, ExpiryEndsTheWaitsAndFreesThePlace) {
  options_.token_ttl = 5 * io::kSecond;
  options_.tokens_max = 1;
  start_all();
  const std::string token = new_token();
  ASSERT_EQ(add(token, "a"), 201);
  Http& waiting = poll(1, token, next_index());
  Call& watching = watch(2, token);
  EXPECT_EQ(ask(1, "GET", "/new").status(), 429);
  EXPECT_EQ(refused(1, "tokens_limit"), 1);

  EXPECT_EQ(finish(waiting).body(), "0\r\n\r\n");  // no event: etcd would count it as a member
  EXPECT_EQ(finish(watching).status.code(), Code::kUnavailable);
  EXPECT_TRUE(has(finish(poll(1, token, 2)).body(), "unknown or has expired"));
  EXPECT_EQ(get_prefix(v3_key(token, "")).kvs_size(), 0);
  EXPECT_EQ(directories(leader()), 0U);
  EXPECT_EQ(metric(1, "waits"), 0);

  const io::Nanos asked_at = sim_.now();
  EXPECT_TRUE(has(watch(2, token).watch_response(0).cancel_reason(), "unknown or has expired"));
  EXPECT_GE(sim_.now() - asked_at, service::kUnknownTokenPause);
  new_token();
}

TEST_F(DiscoveryServiceTest, ARegistrationThatRacesWithExpiryLeavesNothing) {
  options_.token_ttl = 5 * io::kSecond;
  start_all();
  const size_t first = leader(), asked = (first + 1) % kMembers;
  const std::string token = new_token(3, first);
  ASSERT_EQ(add(token, "a", first), 201);
  // The request's read barrier passes before the expiry, and its write arrives after it.
  sim_.run_for(options_.token_ttl - 400 * io::kMillisecond);
  sim_.set_link(hosts_.at(first), hosts_.at(asked), false);
  Http& http = begin_entry(asked, token, "b", peer("b"));
  sim_.run_for(100 * io::kMillisecond);
  sim_.set_link(hosts_.at(asked), hosts_.at(first), false);
  sim_.set_link(hosts_.at(first), hosts_.at(asked), true);
  ASSERT_TRUE(wait([&] { return directories(first) == 0; }));
  sim_.heal_all_links();
  EXPECT_TRUE(wait([&] { return tree(first).find(service::path_of(token, "/b")).has_value(); }));
  EXPECT_EQ(finish(http).status(), 404);
  EXPECT_TRUE(wait([&] { return directories(first) == 0; }));
}

TEST_F(DiscoveryServiceTest, AnAdministratorRemovesAllTokens) {
  start_all();
  const auto after_token = next_index() + 2;
  Http& waiting = poll(1, new_token(), after_token);
  write_v2(v2::Method::kDelete, "/1/_etcd");
  EXPECT_EQ(finish(waiting).body(), "0\r\n\r\n");
  EXPECT_EQ(metric(1, "tokens"), 0);
}

// ---- one token, one cluster

TEST_F(DiscoveryServiceTest, TheFirstRegistrationBindsTheProtocol) {
  start_all();
  for (size_t round = 0; round < 2 * kMembers; ++round) {
    const std::string token = new_token();
    Call& by_v3 = begin_put(round % kMembers, v3_key(token, "/members/b"), peer("b"));
    sim_.run_for(static_cast<io::Nanos>(round) * 100 * io::kMicrosecond);
    Http& by_v2 = finish(begin_entry((round + 1) % kMembers, token, "a", peer("a")));
    const bool v3_won = finish(by_v3).status.is_ok();
    EXPECT_EQ(by_v2.status(), v3_won ? 409 : 201);
    EXPECT_TRUE(has(v3_won ? by_v2.text : by_v3.status.message(), "start all members with"));
    EXPECT_EQ(get_prefix(v3_key(token, "/members")).kvs_size(), 1);
  }
}

TEST_F(DiscoveryServiceTest, EntriesAreNeverOverwritten) {
  start_all();
  const std::string by_v2 = new_token(), by_v3 = new_token(), key = v3_key(by_v3, "/members/a");
  Http &one = begin_entry(0, by_v2, "a", peer("a")), &two = begin_entry(1, by_v2, "a", peer("b"));
  EXPECT_EQ((std::set{finish(one).status(), finish(two).status()}), (std::set{201, 412}));
  EXPECT_EQ(ask(0, "PUT", "/" + by_v2 + "/a?value=c").status(), 412);
  EXPECT_EQ(ask(0, "PUT", "/" + by_v2 + "/a?value=c&prevExist=true").status(), 400);

  ASSERT_TRUE(put(key, peer("a")).is_ok());
  const int64_t created = get_prefix(key).kvs(0).create_revision();
  EXPECT_TRUE(put(key, peer("a")).is_ok());
  EXPECT_EQ(put(key, peer("b")).code(), Code::kAlreadyExists);
  EXPECT_EQ(get_prefix(key).kvs(0).create_revision(), created);
  EXPECT_EQ(node(0).keyspace().revision(), 1);
}

TEST_F(DiscoveryServiceTest, TheMembersOfAFullTokenStay) {
  start_all();
  const std::string token = new_token(2);
  ASSERT_EQ(add(token, "gone"), 201);
  Http& waiting = poll(1, token, next_index());
  EXPECT_EQ(ask(2, "DELETE", "/" + token + "/gone").status(), 200);
  EXPECT_TRUE(has(finish(waiting).body(), R"("action":"delete")"));
  EXPECT_EQ(ask(2, "DELETE", "/" + token + "/gone").status(), 404);
  for (const char* id : {"c", "b", "a"}) ASSERT_EQ(add(token, id), 201);
  EXPECT_EQ(ask(1, "DELETE", "/" + token + "/b").status(), 403);
  EXPECT_EQ(ask(1, "DELETE", "/" + token + "/a").status(), 200);
  EXPECT_EQ(ask(1, "DELETE", "/" + token + "/c").status(), 403);
}

TEST_F(DiscoveryServiceTest, AConflictInAFullTokenCanBeRemoved) {
  start_all();
  for (const char* second : {"a=http://other:2380", "other=http://a:2380", "nonsense", "b=10.0.0.1:2380",
                             "=http://b:2380", "b=http://b:1,c=http://c:1"}) {
    const std::string token = new_token(2);
    ASSERT_EQ(add(token, "a"), 201);
    ASSERT_EQ(finish(begin_entry(0, token, "b", second)).status(), 201);
    EXPECT_EQ(ask(1, "DELETE", "/" + token + "/b").status(), 200) << second;
  }
}

// ---- waits

TEST_F(DiscoveryServiceTest, APollGetsEntriesOnlyAlsoBehindTheHistory) {
  start_all();
  const std::string token = new_token();
  const uint64_t from = next_index();
  Http& waiting = poll(1, token, from);
  ASSERT_EQ(add(token, "b"), 201);
  const uint64_t second = next_index();
  ASSERT_EQ(add(token, "a"), 201);
  EXPECT_TRUE(has(finish(waiting).body(), peer("b")));
  EXPECT_TRUE(has(finish(poll(1, token, from)).body(), peer("b")));
  const uint64_t third = next_index();
  write_v2(v2::Method::kPut, "/1/other", v2::kHistoryEventsMax + 1);
  const size_t at = leader();
  ASSERT_GT(tree(at).history().start_index(), third);
  EXPECT_TRUE(has(finish(poll(at, token, from)).body(), peer("b")));
  EXPECT_TRUE(has(finish(poll(at, token, second)).body(), peer("a")));
  Http& last = poll(at, token, third);
  ASSERT_EQ(add(token, "c"), 201);
  EXPECT_TRUE(has(finish(last).body(), peer("c")));
}

TEST_F(DiscoveryServiceTest, AWatchGetsEachEntryOnceAndInOrder) {
  start_all();
  const std::string token = new_token(5), members = v3_key(token, "/members/");
  ASSERT_TRUE(put(members + "d", peer("d")).is_ok());
  const int64_t revision = get_prefix(members).header().revision();
  for (const char* id : {"c", "b"}) ASSERT_TRUE(put(members + id, peer(id)).is_ok());
  Call& call = watch(2, token, revision + 1);
  ASSERT_TRUE(put(members + "a", peer("a")).is_ok());
  ASSERT_TRUE(wait_for_messages(call, 3));
  std::string ids;
  for (size_t i = 0; i < call.messages.size(); ++i) {
    const etcdserverpb::WatchResponse response = call.watch_response(i);
    for (const auto& event : response.events()) ids += event.kv().key().substr(members.size());
  }
  EXPECT_EQ(ids, "cba");

  etcdserverpb::WatchRequest cancel;
  cancel.mutable_cancel_request()->set_watch_id(call.watch_response(0).watch_id());
  sim_.post(user_host_, [&] { call.call->send_message(api::serialize(cancel)); });
  ASSERT_TRUE(wait_for_messages(call, 4));
  EXPECT_TRUE(call.watch_response(3).canceled());
  EXPECT_EQ(metric(2, "waits"), 0);
}

TEST_F(DiscoveryServiceTest, WaitsAreLimitedInNumberAndTime) {
  options_.waits_max = 3;
  options_.waits_per_token_max = 2;
  options_.wait_time_max = 10 * io::kSecond;
  start_all();
  const std::string one = new_token(), two = new_token();
  Http& leaving = poll(0, one, next_index());
  Call& watching = watch(0, one);
  EXPECT_TRUE(has(finish(poll(0, one, next_index())).body(), "waiting requests for this token (limit 2)"));
  Http& waiting = poll(0, two, next_index());
  EXPECT_EQ(poll(0, two, next_index()).status(), 503);
  EXPECT_TRUE(has(watch(0, two).status.message(), "waiting requests on this server (limit 3)"));
  EXPECT_EQ(refused(0, "waits_limit"), 3);
  sim_.post(user_host_, [&] { leaving.stream.reset(); });
  EXPECT_TRUE(wait([&] { return metric(0, "waits") == 2; }));
  EXPECT_EQ(finish(waiting).body(), "0\r\n\r\n");
  EXPECT_EQ(finish(watching).status.code(), Code::kUnavailable);
  EXPECT_EQ(metric(0, "waits"), 0);
}

TEST_F(DiscoveryServiceTest, AWatchThatIsNotReadEnds) {
  start_all();
  Call& call = watch(0, new_token());
  etcdserverpb::WatchRequest progress;
  progress.mutable_progress_request();
  sim_.post(user_host_, [&] {
    call.call->pause_input(true);
    for (int i = 0; i < 50'000; ++i) call.call->send_message(api::serialize(progress));
  });
  EXPECT_TRUE(wait([&] { return refused(0, "waits_limit") == 1; }, 100 * io::kMillisecond));
  EXPECT_EQ(metric(0, "waits"), 0);
}

// ---- limits under concurrent requests

TEST_F(DiscoveryServiceTest, TokensAreLimited) {
  options_.tokens_max = 4;
  start_all();
  for (int i = 0; i < 10; ++i) begin(1, "POST", "/new");
  for (Http& http : requests_) finish(http);
  EXPECT_EQ(std::ranges::count(requests_, 200, &Http::status), 4);
  EXPECT_EQ(refused(1, "tokens_limit"), 6);
  EXPECT_EQ(ask(2, "POST", "/new").status(), 429);
}

TEST_F(DiscoveryServiceTest, EntriesAreLimited) {
  start_all();
  const std::string token = new_token();
  const int limit = 3 + service::kSpareEntriesMax;
  for (int i = 0; i < limit + 5; ++i) begin_entry(1, token, hex(i), peer(hex(i)));
  for (Http& http : requests_) finish(http);
  EXPECT_EQ(std::ranges::count(requests_, 201, &Http::status), limit);
  EXPECT_EQ(refused(1, "entries_limit"), 5);
}

TEST_F(DiscoveryServiceTest, WritesAreLimited) {
  options_.writes_max = 2;
  start_all();
  const size_t first = leader(), asked = (first + 1) % kMembers;
  sim_.clog_link(hosts_.at(asked), hosts_.at(first), 100 * io::kMillisecond);
  for (int i = 0; i < 3; ++i) begin(asked, "GET", "/new");
  for (Http& http : requests_) finish(http);
  EXPECT_EQ(std::ranges::count(requests_, 503, &Http::status), 1);
  EXPECT_EQ(refused(asked, "writes_limit"), 1);
  new_token(3, asked);
}

// ---- what else the client port serves

TEST_F(DiscoveryServiceTest, ADedicatedServiceKeepsClientsInsideTheirToken) {
  start_all();
  const std::string token = new_token(), other = new_token(), at = "/" + token;
  const uint64_t index = next_index();
  for (const std::string& path : {at, at + "/_config", at + "/_config/size", at + "/_config/protocol", at + "/a/b",
                                  at + "/../" + other + "/a", at + "/%2e%2e/" + other + "/a"})
    for (const char* method : {"PUT", "DELETE"}) EXPECT_EQ(ask(0, method, path + "?value=1").status(), 403) << path;
  for (const std::string& path : {at + "/_a?value=1", at + "/a?dir=true", at + "/a?ttl=5", at + "/a?waitIndex=x"})
    EXPECT_EQ(ask(0, "PUT", path).status(), 400) << path;
  for (const char* path : {"/v2/keys/_etcd/registry", "/v2/members", "/v3/kv/range", "/debug/vars", "/debug/requests",
                           "/config/local/log", "/readyz/../v2/keys", "/_etcd/registry"})
    EXPECT_EQ(ask(0, "GET", path).status(), 404) << path;
  for (const std::string& path : {at + "/..?recursive=true", std::string("/"), std::string("/metrics")})
    EXPECT_FALSE(has(ask(0, "GET", path).text, other)) << path;
  for (const char* path : {"/health", "/version", "/livez", "/readyz/linearizable_read"})
    EXPECT_EQ(ask(0, "GET", path).status(), 200) << path;

  for (const std::string& key : {std::string("k"), v3_key(token, "/_config/size"), v3_key(token, "")})
    EXPECT_EQ(put(key, "1").code(), Code::kPermissionDenied) << key;
  EXPECT_EQ(put(v3_key(kUnknown, "/members/a"), peer("a")).code(), Code::kNotFound);
  for (const std::string& end : {std::string(1, '\0'), prefix_end("/_etcd/registry/")})
    EXPECT_EQ(range(v3_key(token, ""), end).status.code(), Code::kPermissionDenied);
  EXPECT_EQ(get_prefix(v3_key(token.substr(0, 1), "")).kvs_size(), 0);
  EXPECT_EQ(range("/_etcd/registry/", prefix_end("/_etcd/registry/")).status.code(), Code::kPermissionDenied);
  EXPECT_TRUE(watch(0, "").watch_response(0).canceled());
  for (const char* method : {"KV/Txn", "KV/DeleteRange", "Cluster/MemberAdd", "Maintenance/Snapshot"})
    EXPECT_EQ(finish(open(0, method, {Bytes()})).status.code(), Code::kPermissionDenied) << method;
  EXPECT_EQ(next_index(), index);
}

TEST_F(DiscoveryServiceTest, InAClusterOtherKeysBelongToTheKeyspace) {
  options_.dedicated = false;
  start_all();
  const std::string token = new_token();
  // This token is created manually, as etcd's documentation describes.
  Call& by_hand = open(1, "Watch/Watch", {watch_request(v3_key(kUnknown, "/members"), 0), watch_request("k", 0)});
  Call& plain = open(1, "Watch/Watch", {watch_request("k", 0)});
  Call& of_service = watch(1, token);
  ASSERT_TRUE(wait_for_messages(by_hand, 2) && wait_for_messages(plain, 1));
  for (const std::string& key : {v3_key(kUnknown, "/members/a"), v3_key(token, "/members/a"), std::string("k")})
    ASSERT_TRUE(put(key, peer("a")).is_ok());
  ASSERT_TRUE(wait_for_messages(by_hand, 4) && wait_for_messages(plain, 2) && wait_for_messages(of_service, 2));
  EXPECT_EQ(by_hand.watch_response(2).watch_id(), 0);
  EXPECT_EQ(by_hand.watch_response(2).events(0).kv().key(), v3_key(kUnknown, "/members/a"));
  EXPECT_EQ(get_prefix("/_etcd/registry/").kvs_size(), 1);
  EXPECT_EQ(get_prefix(v3_key(kUnknown, "")).kvs_size(), 1);
  EXPECT_EQ(get_prefix(v3_key(token, "")).kvs_size(), 2);
  EXPECT_TRUE(has(ask(0, "GET", "/v2/keys/_etcd/registry").body(), token));
}

}  // namespace
}  // namespace fairlead::server_member
