// Tests leasing proxies in front of real members, with individual cases and with seeded faults that check every read.
#include <cinttypes>
#include <cstdio>
#include <cstdlib>
#include <vector>

#include "server/sim/proxy_test_world.h"

namespace fairlead::sim {
namespace {

using namespace etcdserverpb;
using io::kMillisecond;
using io::kSecond;
constexpr size_t kDirect = ProxyWorld::kDirect;
constexpr size_t kProxies = ProxyWorld::kProxies;
constexpr io::Nanos kSessionTtl = proxy::kSessionTtlSeconds * kSecond;

RangeRequest range(const std::string& key, const std::string& end = "") {
  RangeRequest request;
  request.set_key(key);
  request.set_range_end(end);
  return request;
}

DeleteRangeRequest delete_range(const std::string& key, const std::string& end) {
  DeleteRangeRequest request;
  request.set_key(key);
  request.set_range_end(end);
  return request;
}

void set_put(RequestOp* op, const std::string& key, const std::string& value) {
  op->mutable_request_put()->set_key(key);
  op->mutable_request_put()->set_value(value);
}

void if_exists(TxnRequest& txn, const std::string& key) {
  Compare& compare = *txn.add_compare();
  compare.set_key(key);
  compare.set_result(Compare::GREATER);
  compare.set_version(0);
}

struct Leasing : ProxyWorld {
  explicit Leasing(const proxy::LeasingLimits& limits = {}, const std::string& name_space = "")
      : ProxyWorld(1, {.name_space = name_space, .leasing_prefix = "own/", .leasing_limits = limits}) {
    for (size_t p = 0; p < kProxies; ++p) start_proxy(p);
  }
  // The value, "none", or the error.
  std::string get(size_t target, const std::string& key, const net::Metadata& who = {}) {
    Result<RangeResponse> r = call<RangeResponse>(target, "KV/Range", range(key), who, kSecond);
    if (!r.is_ok()) return std::string(r.status().message());
    return r->kvs().empty() ? "none" : r->kvs(0).value();
  }
  int64_t metric(size_t p, const std::string& name) { return ProxyWorld::metric(p, "leasing_" + name); }
  // Reads until the answer comes from memory.
  bool cached(size_t p, const std::string& key, const net::Metadata& who = {}) {
    int64_t hits = metric(p, "hits_total");
    for (int i = 0; i < 150; ++i, run_for(100 * kMillisecond))
      if (get(p, key, who); metric(p, "hits_total") > hits) return true;
    return false;
  }
  int64_t owner_keys(const std::string& prefix = "own/") {
    return call<RangeResponse>(kDirect, "KV/Range", range(prefix, prefix_end(prefix)))->count();
  }
  io::Nanos time_of_put(size_t p, const std::string& key, const std::string& value) {
    io::Nanos begin = now();
    EXPECT_EQ(put(p, key, value).to_string(), "OK");
    return now() - begin;
  }
};

TEST(ProxyLeasing, AnswersFromMemoryAreTheClusters) {
  Leasing w;
  ASSERT_TRUE(w.put(0, "k", "1").is_ok() && w.put(0, "k", "2").is_ok());
  ASSERT_TRUE(w.cached(0, "k") && w.cached(0, "absent"));
  ASSERT_TRUE(w.put(kDirect, "other", "").is_ok());
  w.run_for(2 * kSecond);  // the revision in the header follows the cluster's
  std::vector<RangeRequest> requests(9, range("k"));
  requests[1].set_key("absent");
  requests[2].set_keys_only(true);
  requests[3].set_count_only(true);
  requests[4].set_min_mod_revision(4);
  requests[5].set_max_mod_revision(2);
  requests[6].set_max_create_revision(2);
  requests[7].set_min_create_revision(3);
  requests[8].set_limit(1);
  int64_t hits = w.metric(0, "hits_total");
  for (const RangeRequest& request : requests) {
    RangeResponse ours = *w.call<RangeResponse>(0, "KV/Range", request);
    RangeResponse theirs = *w.call<RangeResponse>(kDirect, "KV/Range", request);
    ours.mutable_header()->set_member_id(theirs.header().member_id());
    EXPECT_EQ(ours.DebugString(), theirs.DebugString()) << request.DebugString();
  }
  EXPECT_EQ(w.metric(0, "hits_total") - hits, 9);
}

TEST(ProxyLeasing, TheOwnerKeepsAKeyThatItWritesAndYieldsItToOthers) {
  Leasing w;
  ASSERT_TRUE(w.cached(0, "k"));
  ASSERT_TRUE(w.put(0, "k", "1").is_ok());
  EXPECT_EQ(w.get(0, "k"), "1");
  ASSERT_TRUE(w.cached(0, "k"));
  EXPECT_EQ(w.metric(0, "acquired_total"), 1);
  EXPECT_LT(w.time_of_put(1, "k", "2"), kSecond);
  EXPECT_EQ(w.get(0, "k"), "2");
  EXPECT_EQ(w.metric(0, "revoked_total"), 1);
  EXPECT_EQ(w.metric(1, "revocations_total"), 1);
}

TEST(ProxyLeasing, APartitionedOwnerStopsServingBeforeAWriteProceeds) {
  Leasing w;
  ASSERT_TRUE(w.put(0, "k", "old").is_ok() && w.cached(0, "k"));
  w.link_to_members(0, false);
  w.run_for(5 * kSecond);
  EXPECT_EQ(w.get(0, "k"), "old");
  EXPECT_LT(w.time_of_put(1, "k", "new"), kSessionTtl);
  EXPECT_NE(w.get(0, "k"), "old");
}

TEST(ProxyLeasing, WritersWaitForAKilledOwnerButNotForAStoppedOne) {
  Leasing w;
  ASSERT_TRUE(w.cached(0, "a") && w.cached(1, "b"));
  w.stop_proxy(0);
  EXPECT_LT(w.time_of_put(2, "a", "1"), kSecond);
  w.kill_proxy(1);
  EXPECT_NEAR(w.time_of_put(2, "b", "1"), kSessionTtl, 2 * kSecond);
}

TEST(ProxyLeasing, AWriteOfUnknownOutcomeEndsTheOwnership) {
  Leasing w;
  ASSERT_TRUE(w.put(0, "k", "old").is_ok() && w.cached(0, "k"));
  for (size_t m = 0; m < kMembers; ++m) w.world().set_link(w.cluster.host(m), w.proxy_host(0), false);
  RequestOp op;
  set_put(&op, "k", "new");
  EXPECT_EQ(w.call<PutResponse>(0, "KV/Put", op.request_put(), {}, kSecond).code(), Code::kDeadlineExceeded);
  w.run_for(100 * kMillisecond);
  EXPECT_EQ(w.metric(0, "keys"), 0);
  EXPECT_EQ(w.owner_keys(), 0);
  w.world().heal_all_links();
  EXPECT_EQ(w.get(0, "k"), "new");
}

TEST(ProxyLeasing, AKeyWithALeaseIsNotOwned) {
  Leasing w;
  ASSERT_TRUE(w.cached(0, "k"));
  ASSERT_TRUE(w.put(0, "k", "short", w.grant(30)).is_ok());
  EXPECT_FALSE(w.cached(0, "k"));
  EXPECT_EQ(w.owner_keys(), 0);
}

TEST(ProxyLeasing, RangesAndNestedTransactionsInANamespace) {
  Leasing w({}, "ns/");
  for (const char* key : {"a", "x", "y"}) ASSERT_TRUE(w.put(0, key, "old").is_ok());
  ASSERT_TRUE(w.cached(0, "a") && w.cached(0, "x") && w.cached(1, "y"));
  EXPECT_EQ(w.call<RangeResponse>(0, "KV/Range", range("a"))->kvs(0).key(), "a");
  EXPECT_EQ(w.owner_keys("ns/own/"), 3);
  DeleteRangeRequest from_x = delete_range("x", std::string(1, '\0'));
  from_x.set_prev_kv(true);
  EXPECT_EQ(w.call<DeleteRangeResponse>(1, "KV/DeleteRange", from_x)->prev_kvs(1).key(), "y");
  EXPECT_EQ(w.get(0, "x") + w.get(1, "y"), "nonenone");
  EXPECT_EQ(w.owner_keys("ns/own/"), 1);
  TxnRequest txn;
  if_exists(txn, "x");
  set_put(txn.add_failure()->mutable_request_txn()->add_success(), "a", "new");
  TxnResponse response = *w.call<TxnResponse>(2, "KV/Txn", txn);
  EXPECT_FALSE(response.succeeded());
  EXPECT_TRUE(response.responses(0).response_txn().succeeded());
  EXPECT_EQ(w.get(0, "a"), "new");
}

TEST(ProxyLeasing, OwnerKeysAreRevokedBeforeARangeDeletesThem) {
  Leasing w;
  ASSERT_TRUE(w.cached(0, "k"));
  ASSERT_TRUE(w.put(kDirect, "own/stray", "").is_ok());
  EXPECT_LT(w.time_of_put(1, "stray", "1"), kSecond);  // without a lease it has no owner
  EXPECT_EQ(w.call<DeleteRangeResponse>(1, "KV/DeleteRange", delete_range("o", "p"))->deleted(), 1);
  EXPECT_EQ(w.metric(1, "revocations_total"), 1);
}

TEST(ProxyLeasing, LargeTransactionsFitDespiteTheirGuards) {
  Leasing w;
  ASSERT_TRUE(w.cached(0, "k5") && w.cached(1, "k6"));
  TxnRequest txn;
  for (int i = 0; i < 128; ++i) set_put(txn.add_success(), "k" + std::to_string(i), "1");
  EXPECT_EQ(w.call<TxnResponse>(1, "KV/Txn", txn)->responses_size(), 128);
  ASSERT_TRUE(w.cached(0, "k99"));
  if_exists(txn, "k0");
  EXPECT_EQ(w.run(1, "KV/Txn", txn).message(), "etcdserver: too many operations in txn request");
  txn.mutable_success()->RemoveLast();
  set_put(txn.mutable_success(99), "k99", "2");
  EXPECT_EQ(w.call<TxnResponse>(1, "KV/Txn", txn)->responses_size(), 127);
  EXPECT_EQ(w.get(0, "k99"), "2");
}

TEST(ProxyLeasing, EvictedKeysAndIdleSessionsAreReleased) {
  Leasing w({.keys = {.keys = 3}});
  for (int i = 0; i < 8; ++i) ASSERT_TRUE(w.cached(0, "k" + std::to_string(i)));
  EXPECT_EQ(w.owner_keys(), 3);
  EXPECT_EQ(w.metric(0, "evicted_total"), 5);
  w.run_for(proxy::kSessionIdleMax + 2 * kSecond);
  EXPECT_EQ(w.owner_keys(), 0);
  EXPECT_EQ(w.metric(0, "sessions"), 0);
}

TEST(ProxyLeasing, WaitingWritesAreBoundedInNumberAndTime) {
  Leasing w({.writes = {.waiting = 1, .revocations = 1, .wait = 5 * kSecond}});
  int64_t deaf_owner = w.grant(600);
  ASSERT_TRUE(w.put(kDirect, "own/a", "", deaf_owner).is_ok() && w.put(kDirect, "own/b", "", deaf_owner).is_ok());
  Status first;
  w.send<DeleteRangeResponse>(0, "KV/DeleteRange", delete_range("a", "c"), {}, 0,
                              [&](const Result<DeleteRangeResponse>& r) { first = r.status(); });
  ASSERT_TRUE(w.wait([&] { return w.metric(0, "writes_waiting") == 1; }));
  EXPECT_EQ(w.metric(0, "revocations_total"), 1);
  EXPECT_EQ(w.put(0, "a", "1").code(), Code::kResourceExhausted);
  EXPECT_TRUE(w.put(0, "free", "1").is_ok());
  ASSERT_TRUE(w.wait([&] { return !first.is_ok(); }));
  EXPECT_TRUE(first.message().starts_with("the write was not applied"));
  EXPECT_EQ(w.get(kDirect, "own/a") + w.get(kDirect, "own/b"), "REVOKEREVOKE");
  EXPECT_EQ(w.metric(0, "writes_refused_total"), 2);
  EXPECT_EQ(w.metric(0, "writes_waiting"), 0);
}

TEST(ProxyLeasing, WithoutSpaceOwnersLetDeletesThrough) {
  Leasing w;
  ASSERT_TRUE(w.cached(0, "a") && w.cached(0, "b"));
  AlarmRequest alarm;
  alarm.set_action(AlarmRequest::ACTIVATE);
  alarm.set_alarm(NOSPACE);
  alarm.set_memberid(1);
  ASSERT_TRUE(w.run(kDirect, "Maintenance/Alarm", alarm).is_ok());
  EXPECT_TRUE(w.run(0, "KV/DeleteRange", delete_range("a", "b")).is_ok());
  EXPECT_EQ(w.run(1, "KV/DeleteRange", delete_range("b", "")).code(), Code::kResourceExhausted);
  EXPECT_EQ(w.get(0, "c"), "none");
  ASSERT_TRUE(w.wait([&] { return w.owner_keys() == 0; }, kSecond));
  EXPECT_TRUE(w.run(1, "KV/DeleteRange", delete_range("b", "")).is_ok());
}

TEST(ProxyLeasing, OnlyThoseWhoMayReadAKeyGetItFromMemory) {
  const std::string denied = "etcdserver: permission denied", nameless = "etcdserver: user name is empty";
  Leasing w({.sessions = 2});
  w.add_user("ann", {"k", "own/"});
  w.add_user("bob", {"b", "own/"});
  w.add_user("reader", {"k"});
  ASSERT_TRUE(w.put(0, "k", "secret").is_ok() && w.cached(0, "k") && w.cached(1, "k1"));
  w.enable_auth(0);
  EXPECT_EQ(w.get(0, "k"), nameless);
  w.run_for(proxy::kPermitTime + 100 * kMillisecond);  // the other proxy has to find out
  EXPECT_EQ(w.get(1, "k1"), nameless);

  net::Metadata root = w.log_in("root"), ann = w.log_in("ann"), bob = w.log_in("bob"), reader = w.log_in("reader");
  ASSERT_TRUE(w.cached(0, "k", ann));
  EXPECT_EQ(w.get(0, "k", bob), denied);
  EXPECT_EQ(w.get(0, "k"), nameless);
  EXPECT_EQ(w.get(0, "k", {{"token", "made.1"}}), "etcdserver: invalid auth token");
  EXPECT_TRUE(w.cached(0, "k", reader));
  EXPECT_EQ(w.put(1, "k", "new", 0, bob).message(), denied);
  EXPECT_EQ(w.put(1, "k", "new", 0, reader).message(), denied);  // it cannot contact the owner
  ASSERT_TRUE(w.put(1, "k", "new", 0, ann).is_ok());
  EXPECT_EQ(w.get(0, "k", reader), "new");

  ASSERT_TRUE(w.cached(0, "k", ann) && w.cached(0, "b", bob));
  EXPECT_FALSE(w.cached(0, "r", root));  // a third session
  EXPECT_GT(w.metric(0, "declined_total"), 0);

  auto revoke_role = [&](size_t target, const std::string& name) {
    AuthUserRevokeRoleRequest request;
    request.set_name(name);
    request.set_role(name);
    return w.run(target, "Auth/UserRevokeRole", request, root).is_ok();
  };
  ASSERT_TRUE(w.cached(0, "k", reader) && revoke_role(kDirect, "reader"));
  w.run_for(proxy::kPermitTime);
  EXPECT_EQ(w.get(0, "k", reader), denied);
  ASSERT_TRUE(w.cached(0, "k", ann) && revoke_role(0, "ann"));
  EXPECT_EQ(w.get(0, "k", ann), denied);
  EXPECT_EQ(w.get(kDirect, "own/k", root), "none");
}

// Clients use all proxies during fault injection. Each read is then checked against the cluster's history: it must
// return the key's value at a revision that no member had passed when the read began.
class Trial final : private net::ClientCallHandler {
 public:
  explicit Trial(uint64_t seed)
      : prng_(seed), at_home_(seed % 2 == 1), name_space_(seed % 3 == 0 ? "ns/" : ""), w_(seed, options(seed)) {}

  void run() {
    for (size_t p = 0; p < kProxies; ++p) {
      w_.world().set_clock_drift(w_.proxy_host(p), prng_.between(-kDriftPpmMax, kDriftPpmMax));
      w_.start_proxy(p);
    }
    for (size_t client = 0; client < 4 * kProxies; ++client) next(client);
    for (int i = 0; i < 6; ++i) {
      w_.run_for(prng_.between(kSecond, 5 * kSecond));
      for (int64_t n = prng_.between(1, 2); n > 0; --n) fault();
      w_.run_for(prng_.between(100 * kMillisecond, 15 * kSecond));
      heal();
    }
    stopping_ = true;
    w_.run_for(20 * kSecond);
    for (size_t k = 0; k < kKeys; ++k) ASSERT_EQ(w_.put(k % kProxies, key(k), unique_value()).to_string(), "OK");
    for (size_t p = 0; p < kProxies; ++p) hits += w_.metric(p, "leasing_hits_total");
    read_history();
    check();
  }

  int64_t hits = 0;  // summed over the proxies still running at the end
  size_t writes() const { return acknowledged_.size(); }

 private:
  static constexpr size_t kKeys = 6;
  struct Read {
    std::string key;
    int64_t floor = 0;
    RangeResponse response;
  };

  proxy::GrpcProxyOptions options(uint64_t seed) const {
    return {.name_space = name_space_,
            .leasing_prefix = "own/",
            .leasing_limits = {.keys = {.keys = seed % 4 == 0 ? 2 : kKeys}},
            .ordering = seed % 5 == 0};
  }
  static std::string key(size_t k) { return "k" + std::to_string(k); }
  std::string any_key(size_t client) {
    size_t k = prng_.below(kKeys);
    return key(at_home_ && prng_.chance(0.995) ? k - k % kProxies + client % kProxies : k);
  }
  std::string unique_value() { return "v" + std::to_string(++values_); }
  int64_t newest_revision() {
    for (size_t m = 0; m < kMembers; ++m)
      if (node::Node* node = w_.cluster.node(m)) newest_ = std::max(newest_, node->state().keyspace().revision());
    return newest_;
  }

  // Each proxy has three readers and a writer.
  void next(size_t client) {
    bool writer = client < kProxies;
    io::Nanos pause = prng_.between(0, !writer ? 100 * kMillisecond : at_home_ ? 400 * kMillisecond : 3 * kSecond);
    w_.as_client([=, this] {
      w_.clients_loop().add_timer(w_.clients_loop().now() + pause, [=, this] {
        if (!stopping_) writer ? write(client) : read(client);
      });
    });
  }

  void read(size_t client) {
    std::string k = any_key(client);
    w_.send<RangeResponse>(client % kProxies, "KV/Range", range(k), {}, 300 * kMillisecond,
                           [this, client, k, floor = newest_revision()](const Result<RangeResponse>& r) {
                             if (r.is_ok()) reads_.push_back({k, floor, *r});
                             next(client);
                           });
  }

  template <typename Request>
  void send_write(size_t client, const std::string& method, const Request& request, const std::string& value) {
    io::Nanos timeout = prng_.chance(0.2) ? prng_.between(1, 20) * kMillisecond : 12 * kSecond;
    w_.send<AuthEnableResponse>(client, method, request, {}, timeout, [this, client, value](const auto& r) {
      if (r.is_ok() && !value.empty()) acknowledged_[value] = r->header().revision();
      next(client);
    });
  }

  void write(size_t client) {
    std::string value = unique_value();
    RequestOp op;
    set_put(&op, any_key(client), value);
    switch (prng_.below(8)) {
      case 0:
        return send_write(client, "KV/DeleteRange", delete_range(any_key(client), ""), "");
      case 1: {
        if (at_home_) return next(client);
        const std::string range_end = prng_.chance(0.8) ? any_key(client) : "z";
        return send_write(client, "KV/DeleteRange", delete_range(any_key(client), range_end), "");
      }
      case 2: {
        TxnRequest txn;
        if_exists(txn, any_key(client));
        *txn.add_success() = op;
        set_put(txn.add_failure()->mutable_request_txn()->add_success(), any_key(client), value);
        return send_write(client, "KV/Txn", txn, value);
      }
      case 3: {
        if (at_home_) return next(client);
        LeaseGrantRequest grant;
        grant.set_ttl(2);
        return w_.send<LeaseGrantResponse>(client, "Lease/LeaseGrant", grant, {}, kSecond, [=, this](const auto& r) {
          PutRequest put = op.request_put();
          put.set_lease(r.is_ok() ? r->id() : 0);
          send_write(client, "KV/Put", put, value);
        });
      }
      default:
        return send_write(client, "KV/Put", op.request_put(), value);
    }
  }

  void fault() {
    io::sim::SimWorld& world = w_.world();
    size_t p = prng_.below(kProxies), m = prng_.below(kMembers);
    io::sim::HostId proxy = w_.proxy_host(p), member = w_.cluster.host(m);
    switch (prng_.below(9)) {
      case 0:
        return w_.kill_proxy(p);
      case 1:
        return w_.cluster.end(m, io::sim::End::kKill);
      case 2:
        return w_.link_to_members(p, false);
      case 3: {
        const io::Nanos duration = prng_.between(kSecond, 14 * kSecond);
        return world.pause(prng_.chance(0.7) ? proxy : member, duration);
      }
      case 4:
        return world.set_link(member, proxy, false);
      case 5:
        return world.set_link(proxy, member, false);
      case 6:
        return world.clog_link(member, proxy, prng_.between(10 * kMillisecond, 4 * kSecond));
      case 7:
        return world.reset_connections(member, proxy);
      default:
        for (size_t other = 0; other < kMembers; ++other) {
          world.set_link(member, w_.cluster.host(other), other == m);
          world.set_link(w_.cluster.host(other), member, other == m);
        }
    }
  }

  void heal() {
    w_.world().heal_all_links();
    for (size_t m = 0; m < kMembers; ++m) {
      w_.cluster.start(m);
      for (size_t p = 0; p < kProxies; ++p) {  // requests and responses overtake each other
        w_.world().clog_link(w_.proxy_host(p), w_.cluster.host(m), prng_.below(2) * 40 * kMillisecond);
        w_.world().clog_link(w_.cluster.host(m), w_.proxy_host(p), prng_.below(2) * 40 * kMillisecond);
      }
    }
    for (size_t p = 0; p < kProxies; ++p) w_.start_proxy(p);
  }

  void read_history() {
    WatchRequest request;
    request.mutable_create_request()->set_key(name_space_ + "k");
    request.mutable_create_request()->set_range_end(name_space_ + "l");
    request.mutable_create_request()->set_start_revision(1);
    w_.as_client([this, request] {
      w_.client(kDirect).open("/etcdserverpb.Watch/Watch", this).send_message(proto::serialize(request));
    });
    ASSERT_TRUE(w_.wait([&] { return written_.contains("v" + std::to_string(values_)); }));
  }

  void on_message(net::ClientCall&, Bytes bytes) override {
    WatchResponse response;
    ASSERT_TRUE(proto::parse(bytes, response).is_ok());
    for (const mvccpb::Event& event : response.events()) {
      mvccpb::KeyValue kv = event.kv();
      kv.mutable_key()->erase(0, name_space_.size());
      bool put = event.type() == mvccpb::Event::PUT;
      history_[kv.key()][kv.mod_revision()] = put ? kv.SerializeAsString() : "";
      EXPECT_TRUE(!put || written_.emplace(kv.value(), kv.mod_revision()).second) << "applied twice: " << kv.value();
    }
  }

  void check() {
    for (const auto& [value, revision] : acknowledged_) ASSERT_EQ(written_[value], revision) << value;
    for (const Read& read : reads_) {
      std::map<int64_t, std::string>& versions = history_[read.key];
      versions.emplace(0, "");
      auto version = std::prev(versions.upper_bound(read.response.header().revision()));
      ASSERT_EQ(read.response.kvs().empty() ? "" : read.response.kvs(0).SerializeAsString(), version->second)
          << "not the key at the revision of the header: " << read.response.ShortDebugString();
      auto newer = std::next(version);
      ASSERT_TRUE(newer == versions.end() || newer->first > read.floor)
          << "stale: " << read.key << " changed at " << newer->first << ": " << read.response.ShortDebugString();
    }
  }

  io::sim::Prng prng_;
  const bool at_home_;  // each proxy has keys that others seldom use, so owners write
  const std::string name_space_;
  std::vector<Read> reads_;
  std::map<std::string, int64_t> acknowledged_, written_;  // value -> revision
  std::map<std::string, std::map<int64_t, std::string>> history_;
  int64_t newest_ = 0;
  uint64_t values_ = 0;
  bool stopping_ = false;
  ProxyWorld w_;
};

TEST(ProxyLeasing, NoReadIsStaleUnderFaults) {
  uint64_t seeds = std::getenv("FAIRLEAD_NIGHTLY") ? 60 : 12;
  uint64_t hits = 0, writes = 0;
  for (uint64_t seed = 1; seed <= seeds && !HasFailure(); ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    Trial trial(seed);
    trial.run();
    hits += trial.hits;
    writes += trial.writes();
  }
  if (HasFailure()) return;
  std::printf("%" PRIu64 " seeds: %" PRIu64 " reads from memory, %" PRIu64 " puts\n", seeds, hits, writes);
  EXPECT_GT(hits, 200 * seeds);
  EXPECT_GT(writes, 20 * seeds);
}

}  // namespace
}  // namespace fairlead::sim
