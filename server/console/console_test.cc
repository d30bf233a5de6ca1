#include "server/console/console.h"

#include <gtest/gtest.h>

#include <random>

#include "server/net/client.h"
#include "server/node/cluster_for_test.h"

namespace fairlead::console {
namespace {

class Scans : public testing::Test {
 protected:
  void apply(const mvcc::Command& command) {
    mvcc::ApplyResult result;
    keyspace_.apply(command, Index(++index_), {}, result);
    ASSERT_EQ(result.status, Status());
  }
  void put(const std::string& key, int64_t lease = 0) {
    apply(mvcc::PutRequest{.key = key, .value = "v", .lease = lease});
  }
  template <typename Scan>
  auto run(Scan scan, const state::KeyRanges* readable = nullptr) {
    for (steps_ = 1; !scan.step(KeyView(keyspace_, readable));) ++steps_;
    return scan.response;
  }

  mvcc::Keyspace keyspace_;
  uint64_t index_ = 0;
  size_t steps_ = 0;
};

TEST_F(Scans, CountExactlyTheReadableKeys) {
  std::mt19937 random(1);
  const auto text = [&](size_t size) {
    std::string out;
    while (out.size() < size) out += "\0/ab\xff"[random() % 5];
    return out;
  };
  std::set<std::string> keys;
  for (int i = 0; i < 4000; ++i) {
    put(*keys.insert(text(1 + random() % 7)).first);
    if (const std::string key = text(5); keys.erase(key) > 0) apply(mvcc::DeleteRangeRequest{.key = key});
  }
  for (int round = 0; round < 300; ++round) {
    state::KeyRanges readable;
    for (int i = 0; i < round % 6; ++i) readable.add(text(random() % 3), text(random() % 3));
    readable.finish();
    const std::string prefix = text(random() % 3);
    uint64_t count = 0, bytes = 0, listed = 0;
    for (const std::string& key : keys)
      if (key.starts_with(prefix) && readable.contains(key, "")) ++count, bytes += key.size() + 1;

    fairleadpb::UsageRequest usage;
    usage.set_prefix(prefix);
    ASSERT_EQ(run(UsageScan(usage, 0), &readable).total().bytes(), bytes) << round;
    fairleadpb::ListRequest list;
    list.set_prefix(prefix);
    do {
      const auto page = run(ListScan(list), &readable);
      ASSERT_LE(page.entries_size(), ListScan::kEntriesMax);
      for (const auto& entry : page.entries()) listed += entry.keys();
      list.set_from(page.next());
      ASSERT_TRUE(page.next().empty() || readable.contains(page.next(), ""));
    } while (!list.from().empty());
    ASSERT_EQ(listed, count) << round;
  }
}

TEST_F(Scans, UsageKeepsTheLargestGroupsAndWorksInSteps) {
  for (size_t i = 0; i < 10 * kKeysPerStep; ++i) put("k" + std::to_string(i));
  put("z/a");
  const int64_t before = keyspace_.revision();
  for (const char* key : {"z/a", "z/a", "z/b"}) put(key);
  const auto usage = run(UsageScan({}, before));
  EXPECT_GT(steps_, 10U);
  ASSERT_EQ(static_cast<size_t>(usage.groups_size()), UsageScan::kGroupsDefault);
  const auto& top = usage.groups(0);
  EXPECT_EQ(std::tuple(top.key(), top.keys(), top.revisions(), top.writes()), std::tuple("z/", 2U, 4U, 3U));
}

TEST_F(Scans, UsageRanksByHistoryToo) {
  for (int i = 0; i < 100; ++i) put("rewritten:key");
  for (int i = 0; i < 10; ++i) put("steady:" + std::to_string(i));
  fairleadpb::UsageRequest request;
  request.set_separator(":");
  const auto usage = run(UsageScan(request, 0));
  EXPECT_EQ(usage.groups(0).key(), "rewritten:");
  EXPECT_EQ(usage.total().history_bytes(), keyspace_.stats().bytes_logical_older);
}

TEST_F(Scans, LongKeysShortenAPage) {
  for (const char c : {'a', 'b', 'c'}) put(std::string(ListScan::kPageBytes, c));
  EXPECT_EQ(run(ListScan({})).entries_size(), 1);
  EXPECT_EQ(run(UsageScan({}, 0)).groups(0).key().size(), kNameBytesMax);
}

TEST_F(Scans, TheOldestCandidateHoldsALock) {
  for (int64_t id = 60; id > 0; --id) {
    apply(mvcc::LeaseGrantRequest{id, 100});
    put("lock/" + hex(id), id);
    put("own" + hex(id) + "/" + hex(id), id);
  }
  const auto all = run(LeaseScan({}));
  EXPECT_EQ(std::tuple(all.leases_size(), all.next(), all.locks_size(), all.more_locks()),
            std::tuple(25, 26, 50, true));
  const auto& lock = all.locks(0);
  EXPECT_EQ(std::tuple(lock.candidate_count(), lock.candidates_size(), lock.candidates(0).lease()),
            std::tuple(60U, 10, 60));

  state::KeyRanges one;
  one.add("lock/5", "");
  const auto restricted = run(LeaseScan({}), &one);
  ASSERT_EQ(restricted.leases_size(), 1);
  EXPECT_EQ(restricted.leases(0).key_count(), 1U);
  EXPECT_EQ(restricted.locks_size(), 0);
}

TEST_F(Scans, HistoryEndsAtTheCompaction) {
  for (const char* key : {"a", "a", "b", "a"}) put(key);
  apply(mvcc::DeleteRangeRequest{.key = "a"});
  apply(mvcc::CompactRequest{4});
  const auto history = [&](int64_t before, size_t limit) {
    std::vector<int64_t> out;
    for (const auto& v : mvcc::IndexReader(keyspace_).history("a", before, limit))
      out.push_back(v.deleted ? -v.revision : v.revision);
    return out;
  };
  EXPECT_EQ(history(INT64_MAX, 10), (std::vector<int64_t>{-6, 5, 3}));
  EXPECT_EQ(history(6, 1), std::vector<int64_t>{5});
  EXPECT_TRUE(history(3, 10).empty());
}

TEST(Console, ScansSamplesAndClientsAreLimited) {
  node::TestCluster cluster(1);
  cluster.form();
  io::World world = cluster.io(0);
  api::Api api(world, cluster.node(0));
  Console console(world, cluster.node(0), api);
  net::Router router;
  console.add_routes(router, false);
  net::Server server(world, {});
  const std::string address = node::TestCluster::address(0) + ":2379";
  ASSERT_TRUE(server.listen(address, router).is_ok());
  // The calls are collected first, so that they all start in one iteration.
  std::vector<net::CallRef> calls;
  router.add_unary("/test/Hold", [&](net::CallRef call, Bytes) { calls.push_back(call); });
  net::Client client(*world.loop, world.net->connect(address), {});
  std::map<Code, size_t> results;
  cluster.in_turn(0, [&](node::Node&) {
    for (size_t i = 0; i <= kScansMax; ++i)
      client.unary("/test/Hold", {}, [&](const Status& status, Bytes) { ++results[status.code()]; });
  });
  ASSERT_TRUE(cluster.wait([&] { return calls.size() > kScansMax; }));
  cluster.in_turn(0, [&](node::Node&) {
    for (const net::CallRef& call : calls) router.find("/fairleadpb.Browse/Usage")->unary(call, {});
  });
  EXPECT_TRUE(cluster.wait([&] { return results[Code::kOk] == kScansMax && results[Code::kResourceExhausted] == 1; }));

  telemetry::ClientRates clients(*world.loop);
  for (int i = 0; i < 100'000; ++i)
    if (clients.should_sample(world.loop->now())) clients.add(i < 300 ? std::to_string(i) : "0:80");
  EXPECT_EQ(clients.per_second().size(), telemetry::ClientRates::kHostsMax + 1);
  EXPECT_NEAR(clients.per_second()["0"], 100'000, 1000);

  const Sampler sampler(*world.loop, cluster.node(0), api.requests());
  cluster.run_for(4000 * io::kSecond);
  EXPECT_EQ(static_cast<size_t>(sampler.samples_after(0).samples_size()), kSamplesMax);
  EXPECT_NEAR(sampler.write_window().seconds, 60, 6);
  EXPECT_TRUE(clients.per_second().empty());
}

}  // namespace
}  // namespace fairlead::console
