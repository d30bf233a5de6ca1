// Tests keepalive coalescing in the gRPC proxy, in front of real members.
#include <deque>
#include <vector>

#include "server/sim/proxy_test_world.h"

namespace fairlead::sim {
namespace {

using io::kMillisecond;
using io::kSecond;
constexpr size_t kNoProxy = ProxyWorld::kDirect;

// A client's stream.
struct Stream final : net::ClientCallHandler {
  void on_message(net::ClientCall&, Bytes bytes) override {
    etcdserverpb::LeaseKeepAliveResponse response;
    EXPECT_TRUE(proto::parse(bytes, response).is_ok());
    ttls.push_back(response.ttl());
  }
  void on_end(net::ClientCall&, const Status& status) override {
    call = nullptr;
    end = status;
  }
  net::ClientCall* call = nullptr;
  std::vector<int64_t> ttls;
  std::optional<Status> end;
};

struct KeepAlives {
  explicit KeepAlives(uint64_t seed = 1, const proxy::GrpcProxyOptions& options = {}) : w(seed, options) {
    w.start_proxy(0);
  }
  Stream& open(const net::Metadata& metadata = {}) {
    Stream& stream = streams.emplace_back();
    w.as_client([this, &stream, metadata] {
      stream.call = &w.client(0).open("/etcdserverpb.Lease/LeaseKeepAlive", &stream, {.metadata = &metadata});
    });
    return stream;
  }
  void renew(Stream& stream, int64_t lease) {
    etcdserverpb::LeaseKeepAliveRequest request;
    request.set_id(lease);
    w.as_client([&stream, bytes = proto::serialize(request)] {
      if (stream.call) stream.call->send_message(bytes);
    });
  }
  bool answered(const Stream& stream, size_t count) {
    return w.wait([&] { return stream.ttls.size() == count; });
  }
  Status end_of(const Stream& stream) {
    w.wait([&] { return stream.end.has_value(); });
    return stream.end.value_or(internal_error("still open"));
  }
  int64_t metric(const std::string& name) { return w.metric(0, "keepalive_" + name); }

  std::deque<Stream> streams;
  ProxyWorld w;
};

TEST(ProxyKeepAlive, ManyClientsOfOneLeaseShareStreamAndRenewals) {
  KeepAlives t;
  int64_t lease = t.w.grant(10);
  for (int i = 0; i < 200; ++i) {
    t.renew(t.open(), lease);
    t.w.run_for(10 * kMillisecond);
  }
  for (const Stream& stream : t.streams) {
    ASSERT_TRUE(t.answered(stream, 1));
    EXPECT_EQ(stream.ttls[0], 10);
  }
  EXPECT_EQ(t.metric("requests_total"), 200);
  EXPECT_LE(t.metric("renewals_total"), 6);
  EXPECT_EQ(t.metric("streams"), 1);
  for (Stream& stream : t.streams) t.w.as_client([&stream] { stream.call->half_close(); });
  for (const Stream& stream : t.streams) EXPECT_TRUE(t.end_of(stream).is_ok());
  EXPECT_EQ(t.metric("streams"), 0);
  EXPECT_EQ(t.metric("waiting"), 0);
}

TEST(ProxyKeepAlive, ALeaseOfOneClientDoesNotWait) {
  KeepAlives t;
  int64_t lease = t.w.grant(60);
  Stream& stream = t.open();
  io::Nanos begin = t.w.now();
  for (size_t i = 1; i <= 5; ++i) {
    t.renew(stream, lease);
    ASSERT_TRUE(t.answered(stream, i));
  }
  EXPECT_LT(t.w.now() - begin, proxy::kKeepAliveGapMax);
}

TEST(ProxyKeepAlive, ARenewalUnderWayDoesNotAnswerALaterRequest) {
  KeepAlives t;
  int64_t lease = t.w.grant(10);
  Stream &early = t.open(), &late = t.open();
  t.w.run_for(100 * kMillisecond);
  for (size_t m = 0; m < kMembers; ++m) t.w.world().set_link(t.w.cluster.host(m), t.w.proxy_host(0), false);
  t.renew(early, lease);
  t.w.run_for(200 * kMillisecond);
  etcdserverpb::LeaseRevokeRequest revoke;
  revoke.set_id(lease);
  ASSERT_TRUE(t.w.run(kNoProxy, "Lease/LeaseRevoke", revoke).is_ok());
  t.renew(late, lease);
  t.w.run_for(50 * kMillisecond);
  t.w.world().heal_all_links();
  ASSERT_TRUE(t.answered(early, 1) && t.answered(late, 1));
  EXPECT_EQ(early.ttls[0], 10);
  EXPECT_EQ(late.ttls[0], 0);
}

TEST(ProxyKeepAlive, ClientsOutliveDeadAndSilentMembers) {
  for (uint64_t seed = 1; seed <= 4; ++seed) {
    SCOPED_TRACE(seed);
    KeepAlives t(seed);
    std::vector<int64_t> leases = {t.w.grant(8), t.w.grant(8)};
    for (int i = 0; i < 6; ++i) t.open();
    size_t rounds = 0;
    for (size_t m = 0; m < kMembers; ++m) {
      if (seed % 2 == 0) t.w.cluster.end(m, io::sim::End::kKill);
      if (seed % 2 == 1) t.w.world().pause(t.w.cluster.host(m), 12 * kSecond);
      for (int second = 0; second < 18; ++second, ++rounds) {
        if (second == 12) t.w.cluster.start(m);
        for (size_t i = 0; i < t.streams.size(); ++i) t.renew(t.streams[i], leases[i % 2]);
        t.w.run_for(kSecond);
      }
    }
    for (const Stream& stream : t.streams) {
      ASSERT_TRUE(t.answered(stream, rounds)) << stream.end.value_or(Status()).to_string();
      EXPECT_EQ(stream.ttls, std::vector<int64_t>(rounds, 8));
    }
    EXPECT_GT(t.metric("streams_reopened_total"), 0);
    EXPECT_EQ(t.metric("waiting"), 0);
  }
}

TEST(ProxyKeepAlive, RequireLeaderStreamsFailWithoutALeader) {
  KeepAlives t;
  int64_t lease = t.w.grant(60);
  Stream &requires_leader = t.open({{"hasleader", "true"}}), &idle = t.open();
  t.w.run_for(kSecond);
  t.w.cluster.end(0, io::sim::End::kKill);
  t.w.cluster.end(1, io::sim::End::kKill);
  EXPECT_EQ(t.end_of(requires_leader), unavailable("etcdserver: no leader"));
  EXPECT_EQ(t.end_of(t.open({{"hasleader", "true"}})), unavailable("etcdserver: no leader"));
  EXPECT_FALSE(idle.end);
  t.renew(idle, lease);
  EXPECT_EQ(t.end_of(idle).code(), Code::kUnavailable);
  EXPECT_TRUE(idle.ttls.empty());
}

TEST(ProxyKeepAlive, ARefusalEndsOnlyTheClientsOfThatLease) {
  KeepAlives t;
  int64_t mine = t.w.grant(60), other = t.w.grant(60);
  ASSERT_TRUE(t.w.put(kNoProxy, "ann/k", "", mine).is_ok() && t.w.put(kNoProxy, "secret", "", other).is_ok());
  t.w.add_user("ann", {"ann/"});
  t.w.enable_auth(kNoProxy);
  net::Metadata ann = t.w.log_in("ann");
  Stream &root = t.open(t.w.log_in("root")), &refused = t.open(ann), &allowed = t.open(ann);
  t.renew(root, other);
  t.renew(refused, other);
  t.renew(allowed, mine);
  EXPECT_EQ(t.end_of(refused).code(), Code::kPermissionDenied);
  EXPECT_TRUE(refused.ttls.empty());
  ASSERT_TRUE(t.answered(allowed, 1) && t.answered(root, 1));
  EXPECT_EQ(allowed.ttls[0], 60);
  EXPECT_FALSE(allowed.end);
}

TEST(ProxyKeepAlive, AFloodIsHeldBackAndAnsweredInFull) {
  KeepAlives t;
  int64_t lease = t.w.grant(60);
  Stream& stream = t.open();
  for (size_t i = 0; i < 3 * proxy::kKeepAlivesPerClientMax; ++i) t.renew(stream, lease);
  t.w.as_client([&stream] { stream.call->half_close(); });
  EXPECT_TRUE(t.end_of(stream).is_ok());
  EXPECT_EQ(stream.ttls.size(), 3 * proxy::kKeepAlivesPerClientMax);
  EXPECT_GT(t.metric("paused_total"), 0);
}

TEST(ProxyKeepAlive, WaitersAreBounded) {
  KeepAlives t(1, {.keep_alive_waiters_max = 3});
  t.w.link_to_members(0, false);
  Stream& stream = t.open();
  for (int64_t lease = 1; lease <= 4; ++lease) t.renew(stream, lease);
  EXPECT_EQ(t.end_of(stream).code(), Code::kResourceExhausted);
  EXPECT_EQ(t.metric("refused_total"), 1);
  EXPECT_EQ(t.metric("waiting"), 0);
}

}  // namespace
}  // namespace fairlead::sim
