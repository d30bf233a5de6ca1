// Tests stale and cloned data directories on simulated hosts. server/sim has the randomized tests.
#include "server/node/start_guard.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <vector>

#include "server/io/sim/disk_copy.h"
#include "server/node/cluster_for_test.h"

namespace fairlead::node {
namespace {

using io::kSecond;
using peer::Start;

TEST(Starts, MustContainTheRecordedStart) {
  std::vector<Start> own = {{1, 11}, {4, 44}, {5, 55}};
  EXPECT_TRUE(peer::follows(own, {4, 44})) << "crash loops raise counters that nobody saw";
  EXPECT_FALSE(peer::follows(own, {4, 45})) << "another process at the same count";
  EXPECT_FALSE(peer::follows(own, {6, 66})) << "the directory is older";
  EXPECT_TRUE(peer::follows(own, {5, 0})) << "noted of a program that drew no random number";
  EXPECT_FALSE(peer::follows(own, {6, 0}));
  EXPECT_TRUE(peer::follows({{6, 0}}, {5, 55})) << "such a program runs now";
  EXPECT_FALSE(peer::follows({{4, 0}}, {5, 55}));
  EXPECT_FALSE(peer::follows({}, {1, 1}));
}

TEST(Starts, TheOldestAreForgotten) {
  std::vector<Start> own;
  for (uint64_t i = 1; i <= peer::kStartsMax + 10; ++i) peer::add_start(own, {i, i});
  EXPECT_EQ(own.size(), peer::kStartsMax);
  EXPECT_TRUE(peer::follows(own, {3, 3})) << "too long ago to tell";
  EXPECT_FALSE(peer::follows(own, {20, 21}));
}

TEST(Starts, TheFileRoundTripsAndIsChecked) {
  peer::StartRecords records;
  records.own = {{1, 2}, {3, 4}};
  records.missing_starts = {{5, 6}};
  records.peers[MemberId(7)] = {8, 9};
  records.accepted_old_data = true;
  std::string file = encode(records);
  Result<peer::StartRecords> back = peer::decode_start_records(file);
  ASSERT_TRUE(back.is_ok());
  EXPECT_EQ(back->own, records.own);
  EXPECT_EQ(back->missing_starts, records.missing_starts);
  EXPECT_EQ(back->peers, records.peers);
  EXPECT_TRUE(back->accepted_old_data);
  for (size_t at = 0; at < file.size(); ++at) {
    std::string bad = file;
    bad[at] ^= 1;
    EXPECT_FALSE(peer::decode_start_records(bad).is_ok()) << at;
    EXPECT_FALSE(peer::decode_start_records(std::string_view(file).substr(0, at)).is_ok()) << at;
  }
}

// A hello and a call travel on different connections, so the older of them may come last.
TEST(Starts, ADelayedHelloDoesNotMarkAPeerStaleAgain) {
  io::sim::SimWorld sim(1);
  const io::sim::HostId host = sim.add_host("10.0.0.1");
  sim.disk(host).make_durable_dir("/vol");
  const io::World world = sim.start_process(host);
  const MemberId other(2);
  std::unique_ptr<StartGuard> guard;
  std::vector<bool> stale;
  auto hear = [&](uint64_t process, std::vector<Start> own) {
    peer::Starts starts;
    starts.process = process;
    starts.own = std::move(own);
    guard->on_peer_starts(other, 0, std::move(starts), true);
    stale.push_back(guard->stale(other));
  };
  sim.post(host, [&] {
    guard = *StartGuard::open(world, "/vol", MemberId(1), 1, false);
    peer::Starts third;  // has recorded the start that the copy lacks
    third.known = {{other, {2, 22}}};
    guard->on_peer_starts(MemberId(3), 1, third, true);
    hear(22, {{1, 11}, {2, 22}});
    hear(33, {{1, 11}, {3, 33}});           // an older copy
    hear(33, {{1, 11}, {2, 22}, {3, 33}});  // brought up to date
    hear(33, {{1, 11}, {3, 33}});           // delivered out of order
    hear(44, {{1, 11}, {4, 44}});           // the older copy once more
  });
  sim.run_for(kSecond);
  EXPECT_EQ(stale, (std::vector{false, true, false, false, true}));
}

class OldCopies : public ::testing::Test {
 protected:
  static constexpr size_t kMachines = 4;  // three members, and one for a clone
  OldCopies() {
    for (size_t m = 0; m < 3; ++m) cluster.start(m);
    EXPECT_TRUE(serve({0, 1, 2}));
    EXPECT_TRUE(cluster.wait([&] { return cluster.node(0).state().feature_level() >= state::kLevelIdentity; }));
    EXPECT_TRUE(cluster.put(0, "first", "1").is_ok());
  }
  void tweak(size_t member, Config& c) const {
    c.initial_cluster.erase("m4");
    if (member == 3) c.name = "m3";
    c.accept_old_data = accept == member;
  }
  bool serve(const std::vector<size_t>& members) {
    return cluster.wait([&] {
      for (size_t m : members)
        if (!cluster.running(m) || !cluster.node(m).published() || !cluster.node(m).has_leader()) return false;
      return true;
    });
  }
  // Returns the members in the order of their IDs. Of two members, the one with the lower ID dials.
  std::vector<size_t> by_id() {
    std::vector<size_t> members = {0, 1, 2};
    std::ranges::sort(members, {}, [&](size_t m) { return cluster.node(m).member_id(); });
    return members;
  }
  // Copies the data of the stopped member, and then restarts it.
  io::sim::DiskCopy copy(size_t member) {
    cluster.kill(member);
    io::sim::DiskCopy out = io::sim::copy_files(cluster.world().disk(cluster.host(member)));
    cluster.start(member);
    return out;
  }
  void restore_copy(size_t member, const io::sim::DiskCopy& old) {
    if (cluster.running(member)) cluster.kill(member);
    io::sim::restore_copy(cluster.world(), cluster.host(member), old, "/vol");
  }
  void put(size_t by, const std::string& prefix, int count) {
    for (int i = 0; i < count; ++i) ASSERT_TRUE(cluster.put(by, prefix + std::to_string(i), "x").is_ok());
  }

  size_t accept = kMachines;  // which member is started with --fairlead-accept-old-data
  TestCluster cluster{kMachines, [this](size_t m, Config& c) { tweak(m, c); }};
};

// The copy lacks a write that it acknowledged, and the only other member with that write is down.
TEST_F(OldCopies, DoNotVoteBeforeALeaderHasBroughtThemUpToDate) {
  io::sim::DiskCopy old = copy(2);
  ASSERT_TRUE(serve({0, 1, 2}));
  cluster.kill(1);
  put(0, "key", 5);
  cluster.kill(0);
  restore_copy(2, old);
  cluster.start(2);
  cluster.start(1);
  cluster.run_for(10 * kSecond);
  EXPECT_TRUE(cluster.node(2).start_guard().stale());
  EXPECT_FALSE(cluster.node(1).has_leader()) << "no majority without the older copy";

  cluster.start(0);
  ASSERT_TRUE(serve({0, 1, 2}));
  EXPECT_TRUE(cluster.wait([&] { return !cluster.node(2).start_guard().stale(); }));
  put(2, "after", 3);  // its requests are not treated as duplicates
  for (size_t m = 0; m < 3; ++m)
    for (int i = 0; i < 5; ++i)
      EXPECT_TRUE(cluster.wait([&] { return cluster.get_local(m, "key" + std::to_string(i)) == "x"; })) << m << i;
  // It counts toward the quorum again, so another member can stop.
  cluster.kill(0);
  EXPECT_TRUE(cluster.wait([&] { return cluster.node(1).is_leader() || cluster.node(2).is_leader(); }));
  put(1, "last", 1);
}

// A request pending on the stale member has the same ID as one that is already in the log.
TEST_F(OldCopies, DoNotCompleteRequestsWithEarlierResults) {
  io::sim::DiskCopy old = copy(2);
  ASSERT_TRUE(serve({0, 1, 2}));
  put(2, "before", 20);
  cluster.kill(0);
  cluster.kill(1);
  restore_copy(2, old);
  cluster.start(2);
  ASSERT_TRUE(cluster.wait([&] { return cluster.running(2); }));
  std::vector<Status> answers;
  cluster.in_turn(2, [&](Node& node) {
    for (int i = 0; i < 20; ++i) {
      std::string key = "waits" + std::to_string(i);
      mvcc::PutRequest request;
      request.key = key;
      request.value = "x";
      node.propose(request, [&answers](const Status& status, const mvcc::ApplyResult*) { answers.push_back(status); });
    }
  });
  cluster.start(0);
  cluster.start(1);
  ASSERT_TRUE(serve({0, 1, 2}));
  ASSERT_TRUE(cluster.wait([&] { return answers.size() == 20; }));
  for (int i = 0; i < 20; ++i)
    EXPECT_TRUE(!answers[i].is_ok() || cluster.get_local(2, "waits" + std::to_string(i)) == "x") << i;
}

// The stale state is persistent, so a restart does not clear it.
TEST_F(OldCopies, StayStaleAcrossARestart) {
  io::sim::DiskCopy old = copy(2);
  ASSERT_TRUE(serve({0, 1, 2}));
  cluster.kill(0);
  restore_copy(2, old);
  cluster.start(2);
  ASSERT_TRUE(cluster.wait([&] { return cluster.running(2) && cluster.node(2).start_guard().stale(); }));
  cluster.run_for(kSecond);
  cluster.kill(1);
  cluster.kill(2);
  cluster.start(2);
  cluster.run_for(3 * kSecond);
  EXPECT_TRUE(cluster.node(2).start_guard().stale());
  EXPECT_FALSE(cluster.node(2).has_leader());
}

TEST_F(OldCopies, AreAcceptedWithTheFlag) {
  io::sim::DiskCopy old = copy(2);
  ASSERT_TRUE(serve({0, 1, 2}));
  cluster.kill(0);
  restore_copy(2, old);
  accept = 2;
  cluster.start(2);
  EXPECT_TRUE(serve({1, 2}));
  put(1, "key", 1);
}

TEST_F(OldCopies, ExitIfTheOriginalIsRunning) {
  io::sim::DiskCopy clone = copy(2);
  ASSERT_TRUE(serve({0, 1, 2}));
  put(0, "key", 3);
  restore_copy(3, clone);
  cluster.start(3);
  EXPECT_TRUE(cluster.wait([&] { return !cluster.fatal(3).empty(); }));
  EXPECT_NE(cluster.fatal(3).find("another process of member"), std::string::npos) << cluster.fatal(3);
  EXPECT_NE(cluster.fatal(3).find(TestCluster::address(3)), std::string::npos) << cluster.fatal(3);
  EXPECT_TRUE(cluster.running(2));
  EXPECT_EQ(cluster.get_local(2, "key2"), "x");
}

TEST_F(OldCopies, ExitPromptlyEvenIfTheyWaitToBeDialed) {
  io::sim::DiskCopy clone = copy(by_id().back());
  ASSERT_TRUE(serve({0, 1, 2}));
  restore_copy(3, clone);
  cluster.start(3);
  EXPECT_TRUE(cluster.wait([&] { return !cluster.fatal(3).empty(); }, 7500 * io::kMillisecond));
}

// A peer that was paused has not noticed that the earlier process is gone, however long ago it ended.
TEST_F(OldCopies, AreNotSuspectedByAPausedPeer) {
  const size_t lowest = by_id()[0], paused = by_id()[1];
  // The member moves to another address, so nothing resets the connections of its earlier process.
  cluster.isolate(lowest, true);
  cluster.kill(lowest);
  restore_copy(3, io::sim::copy_files(cluster.world().disk(cluster.host(lowest))));
  cluster.start(3);
  cluster.run_for(kSecond);
  cluster.world().pause(cluster.host(paused), 3 * kSecond);
  cluster.run_for(20 * kSecond);
  ASSERT_EQ(cluster.fatal(3), "");
  EXPECT_TRUE(serve({3, paused}));
}

// The copy connected while the original was briefly down. The original then replaces it.
TEST_F(OldCopies, YieldToTheOriginalWhileStale) {
  cluster.kill(2);
  io::sim::DiskCopy clone = io::sim::copy_files(cluster.world().disk(cluster.host(2)));
  cluster.start(2);
  ASSERT_TRUE(serve({0, 1, 2}));
  cluster.kill(0);  // no majority could clear the copy
  cluster.kill(2);
  restore_copy(3, clone);
  cluster.start(3);
  ASSERT_TRUE(cluster.wait([&] { return cluster.running(3) && cluster.node(3).start_guard().stale(); }));
  cluster.start(2);
  EXPECT_TRUE(serve({1, 2}));
  EXPECT_TRUE(cluster.wait([&] { return !cluster.fatal(3).empty(); }));
  EXPECT_EQ(cluster.fatal(2), "");
}

// Two copies made together form a majority that cannot detect that it is stale. The third member detects this when it
// returns, and must not mix the two histories.
TEST_F(OldCopies, MadeTogetherServeAndTheNewerMemberExits) {
  cluster.kill(1);
  cluster.kill(2);
  std::vector<io::sim::DiskCopy> old;
  for (size_t m : {1, 2}) old.push_back(io::sim::copy_files(cluster.world().disk(cluster.host(m))));
  cluster.start(1);
  cluster.start(2);
  ASSERT_TRUE(serve({0, 1, 2}));
  put(0, "lost", 5);
  // After a restart, a member's commit index is that of its last checkpoint.
  cluster.in_turn(0, [](Node& node) { node.checkpointer().request(); });
  ASSERT_TRUE(cluster.wait([&] { return cluster.node(0).store().state().applied == cluster.node(0).applied(); }));
  cluster.kill(0);
  restore_copy(1, old[0]);
  restore_copy(2, old[1]);
  cluster.start(1);
  cluster.start(2);
  ASSERT_TRUE(serve({1, 2}));
  put(1, "new", 10);
  cluster.start(0);
  EXPECT_TRUE(cluster.wait([&] { return !cluster.fatal(0).empty(); }));
  EXPECT_NE(cluster.fatal(0).find("contradicts that of the cluster"), std::string::npos) << cluster.fatal(0);
  put(1, "on", 3);
  EXPECT_EQ(cluster.get_local(2, "new9"), "x");
}

}  // namespace
}  // namespace fairlead::node
