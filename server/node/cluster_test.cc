// Members that come and go, on simulated machines.
#include <gtest/gtest.h>

#include <array>

#include "server/node/cluster_for_test.h"

namespace fairlead::node {
namespace {

using io::kSecond;
using Kind = state::MemberChange::Kind;

struct Changed {
  Status status;
  MemberId id;
};

Changed change(TestCluster& cluster, size_t by, state::MemberChange what, io::Nanos time = 0) {
  Changed out;
  bool answered = false;
  io::Nanos deadline = time == 0 ? 0 : cluster.io(by).loop->now() + time;
  cluster.in_turn(by, [&](Node& n) {
    n.membership().change(std::move(what), deadline, [&](const Status& status, const state::MemberChange* done) {
      answered = true;
      out.status = status;
      if (done) out.id = done->id;
    });
  });
  EXPECT_TRUE(cluster.wait([&] { return answered; })) << "every change is answered in time";
  return out;
}

state::MemberChange add(size_t member, bool learner = false) {
  state::MemberChange c;
  c.peer_urls = {"http://" + TestCluster::address(member) + ":2380"};
  c.is_learner = learner;
  return c;
}
state::MemberChange of(Kind kind, MemberId id) {
  state::MemberChange c;
  c.kind = kind;
  c.id = id;
  return c;
}

// The first `first` members are the cluster; the others' machines stand ready and join by what `asked` says.
class Growing {
 public:
  Growing(size_t machines, size_t first)
      : cluster(machines, [this, first](size_t m, Config& c) { tweak(m, c, first); }) {
    for (size_t m = 0; m < first; ++m) cluster.start(m);
    EXPECT_TRUE(cluster.wait([&] {
      for (size_t m = 0; m < first; ++m)
        if (!cluster.running(m) || !cluster.node(m).published()) return false;
      return true;
    }));
  }

  // As the real program does: it asks a member's page who is there.
  void join(size_t member, MemberId id, size_t asked) {
    Config::Join join;
    join.cluster = cluster.node(asked).cluster_id();
    join.member = id;
    join.members = cluster.node(asked).roster().members_to_come();
    for (auto& [other, m] : join.members) m.store = StoreId();  // the page does not tell
    joins[member] = join;
    cluster.start(member);
  }
  bool serves(size_t member) {
    return cluster.wait([&] { return cluster.running(member) && cluster.node(member).published(); });
  }
  size_t grow(size_t by, size_t member) {
    Changed added;
    // Refused until the connections have held for a while.
    EXPECT_TRUE(cluster.wait([&] {
      added = change(cluster, by, add(member));
      return added.status.is_ok();
    })) << added.status.to_string();
    join(member, added.id, by);
    EXPECT_TRUE(serves(member)) << "member " << member;
    return member;
  }

  std::map<size_t, Config::Join> joins;
  bool strict = true;
  bool force_new_cluster = false;
  TestCluster cluster;

 private:
  void tweak(size_t member, Config& c, size_t first) {
    for (auto it = c.initial_cluster.begin(); it != c.initial_cluster.end();)
      it = std::stoul(it->first.substr(1)) > first ? c.initial_cluster.erase(it) : std::next(it);
    c.strict_reconfig_check = strict;
    c.force_new_cluster = force_new_cluster;
    if (!joins.contains(member)) return;
    c.initial_cluster_new = false;
    c.join = joins.at(member);
  }
};

TEST(Cluster, OneBecomesThreeAndOneAgain) {
  Growing g(3, 1);
  ASSERT_TRUE(g.cluster.put(0, "k", "1").is_ok());
  g.grow(0, 1);
  ASSERT_TRUE(g.cluster.put(1, "k", "2").is_ok());
  g.grow(1, 2);  // asked of a follower
  ASSERT_TRUE(g.cluster.put(2, "k", "3").is_ok());
  EXPECT_TRUE(g.cluster.wait([&] { return g.cluster.get_local(1, "k") == "3"; }));
  EXPECT_EQ(g.cluster.node(2).members().size(), 3u);
  EXPECT_TRUE(g.cluster.wait([&] { return g.cluster.node(0).state().hash() == g.cluster.node(2).state().hash(); }));

  ASSERT_TRUE(g.cluster.make_leader(0));
  g.cluster.run_for(6 * kSecond);
  for (size_t m : {2, 1}) {
    MemberId id = g.cluster.node(m).member_id();
    ASSERT_TRUE(change(g.cluster, 0, of(Kind::kRemove, id)).status.is_ok());
    EXPECT_TRUE(g.cluster.wait([&] { return !g.cluster.running(m); })) << "it does not stop";
    EXPECT_NE(g.cluster.fatal(m), "");
    EXPECT_EQ(change(g.cluster, 0, of(Kind::kRemove, id)).status, state::err_member_not_found());
  }
  ASSERT_TRUE(g.cluster.put(0, "k", "4").is_ok());
  EXPECT_EQ(g.cluster.node(0).members().size(), 1u);
  EXPECT_EQ(g.cluster.node(0).state().removed().size(), 2u);
  MemberId last = g.cluster.node(0).member_id();
  EXPECT_EQ(change(g.cluster, 0, of(Kind::kRemove, last)).status, state::err_not_enough_started());
}

// All initial members have left. Whoever joins then must not start from a checkpoint that knows only those.
TEST(Cluster, ANewcomerFindsTheOthersWhenTheFirstMemberHasLeft) {
  Growing g(4, 1);
  g.grow(0, 1);
  g.grow(0, 2);
  ASSERT_TRUE(g.cluster.make_leader(1));
  Changed removed;
  EXPECT_TRUE(g.cluster.wait([&] {
    removed = change(g.cluster, 1, of(Kind::kRemove, g.cluster.node(0).member_id()));
    return removed.status.is_ok();
  })) << removed.status.to_string();
  EXPECT_TRUE(g.cluster.wait([&] { return !g.cluster.running(0); }));
  ASSERT_TRUE(g.cluster.put(1, "k", "1").is_ok());
  g.grow(1, 3);
  EXPECT_TRUE(g.cluster.wait([&] { return g.cluster.get_local(3, "k") == "1"; }));
}

// Between the addition and the start of the second member a single one is half of two: it must come back, and be found.
TEST(Cluster, ASingleMemberThatDiesBeforeTheSecondStarts) {
  Growing g(2, 1);
  Changed added = change(g.cluster, 0, add(1));
  ASSERT_TRUE(added.status.is_ok());
  g.cluster.kill(0);
  g.cluster.start(0);
  ASSERT_TRUE(g.cluster.wait([&] { return g.cluster.running(0); }));
  EXPECT_TRUE(g.cluster.node(0).roster().members_to_come().contains(added.id));
  g.join(1, added.id, 0);
  EXPECT_TRUE(g.serves(1));
  EXPECT_TRUE(g.cluster.put(0, "k", "1").is_ok());
}

TEST(Cluster, ANewcomerThatDiesBeforeItHasAnythingGoesOn) {
  Growing g(2, 1);
  Changed added = change(g.cluster, 0, add(1));
  g.cluster.world().set_link(g.cluster.host(0), g.cluster.host(1), false);
  g.cluster.world().set_link(g.cluster.host(1), g.cluster.host(0), false);
  g.join(1, added.id, 0);
  g.cluster.run_for(2 * kSecond);
  g.cluster.kill(1);
  g.cluster.start(1);
  g.cluster.run_for(kSecond);
  g.cluster.isolate(1, false);
  EXPECT_TRUE(g.serves(1)) << g.cluster.fatal(1);
}

TEST(Cluster, ALearnerIsPromotedWhenItHasCaughtUp) {
  Growing g(2, 1);
  for (int i = 0; i < 50; ++i) ASSERT_TRUE(g.cluster.put(0, "k" + std::to_string(i), "1").is_ok());
  Changed added = change(g.cluster, 0, add(1, true));
  ASSERT_TRUE(added.status.is_ok());
  EXPECT_EQ(change(g.cluster, 0, add(5, true)).status, state::err_too_many_learners());
  EXPECT_EQ(change(g.cluster, 0, of(Kind::kPromote, added.id)).status, state::err_learner_not_ready());
  EXPECT_TRUE(g.cluster.put(0, "alone", "1").is_ok()) << "a learner counts for nothing";
  g.join(1, added.id, 0);
  ASSERT_TRUE(g.serves(1));
  EXPECT_TRUE(g.cluster.node(1).is_learner());
  // Asked of the learner itself: the leader knows.
  Changed promoted;
  EXPECT_TRUE(g.cluster.wait([&] {
    promoted = change(g.cluster, 1, of(Kind::kPromote, added.id));
    return promoted.status.is_ok();
  })) << promoted.status.to_string();
  EXPECT_FALSE(g.cluster.node(1).is_learner());
  EXPECT_EQ(change(g.cluster, 0, of(Kind::kPromote, added.id)).status, state::err_not_a_learner());
  EXPECT_EQ(change(g.cluster, 0, of(Kind::kPromote, MemberId(1))).status, state::err_member_not_found());
  ASSERT_TRUE(g.cluster.make_leader(1));
}

TEST(Cluster, APromotionThatWasAnsweredHoldsAtThePromotedMember) {
  Growing g(2, 1);
  Changed added = change(g.cluster, 0, add(1, true));
  ASSERT_TRUE(added.status.is_ok());
  g.join(1, added.id, 0);
  ASSERT_TRUE(g.serves(1));
  g.cluster.run_for(kSecond);
  g.cluster.world().clog_link(g.cluster.host(0), g.cluster.host(1), 100 * io::kMillisecond);
  ASSERT_TRUE(change(g.cluster, 0, of(Kind::kPromote, added.id)).status.is_ok());
  EXPECT_FALSE(g.cluster.node(1).is_learner());
}

TEST(Cluster, WithoutAQuorumNothingIsWritten) {
  TestCluster cluster(3);
  cluster.form();
  size_t leader = cluster.wait_for_leader();
  cluster.run_for(6 * kSecond);
  for (size_t m = 0; m < 3; ++m)
    if (m != leader) cluster.isolate(m, true);
  // The leader does not know yet that it is alone.
  Index last = cluster.node(leader).raft().last_index();
  MemberId other = cluster.node((leader + 1) % 3).member_id();
  for (state::MemberChange c : {add(7), add(7, true), of(Kind::kRemove, other), of(Kind::kPromote, other)}) {
    Changed refused = change(cluster, leader, c, 2 * kSecond);
    EXPECT_FALSE(refused.status.is_ok());
    EXPECT_EQ(refused.status, err_timeout()) << refused.status.to_string();
  }
  for (size_t m = 0; m < 3; ++m) cluster.isolate(m, false);
  leader = cluster.wait_for_leader();
  ASSERT_TRUE(cluster.put(leader, "k", "1").is_ok());
  for (size_t m = 0; m < 3; ++m) EXPECT_EQ(cluster.node(m).members().size(), 3u);
  EXPECT_LT(cluster.node(leader).raft().config_index(), last + 1) << "no configuration came later";
}

TEST(Cluster, OneRequestIsDoneOnce) {
  Growing g(2, 1);
  state::MemberChange once = add(1);
  once.request_id = "grow-1";
  Changed first = change(g.cluster, 0, once);
  ASSERT_TRUE(first.status.is_ok());
  g.join(1, first.id, 0);
  ASSERT_TRUE(g.serves(1));
  for (size_t by : {0, 1}) {
    Changed again = change(g.cluster, by, once);
    EXPECT_TRUE(again.status.is_ok()) << again.status.to_string();
    EXPECT_EQ(again.id, first.id);
  }
  EXPECT_EQ(g.cluster.node(0).members().size(), 2u);
  state::MemberChange other = of(Kind::kRemove, first.id);
  other.request_id = "grow-1";
  EXPECT_EQ(change(g.cluster, 0, other).status.code(), Code::kFailedPrecondition);
  other.request_id = "";
  other.expected_members = "0000000000000000";
  EXPECT_EQ(change(g.cluster, 0, other).status.code(), Code::kFailedPrecondition);
}

TEST(Cluster, UrlsAreUpdatedEverywhereAndAfterARestart) {
  TestCluster cluster(3);
  cluster.form();
  state::MemberChange update = of(Kind::kUpdate, cluster.node(1).member_id());
  update.peer_urls = {"http://" + TestCluster::address(1) + ":2380", "http://10.9.9.9:1"};
  ASSERT_TRUE(change(cluster, 2, update).status.is_ok());
  auto urls = [&](size_t m) { return cluster.node(m).members().at(update.id).peer_urls; };
  EXPECT_TRUE(cluster.wait([&] { return urls(0) == update.peer_urls && urls(1) == update.peer_urls; }));
  cluster.kill(0);
  cluster.start(0);
  EXPECT_TRUE(cluster.wait([&] { return cluster.running(0) && cluster.node(0).published(); }));
  EXPECT_EQ(urls(0), update.peer_urls);
  update.id = cluster.node(0).member_id();
  EXPECT_EQ(change(cluster, 2, update).status, state::err_peer_urls_exist());
  update.peer_urls = {"nonsense"};
  EXPECT_EQ(change(cluster, 2, update).status, state::err_bad_member_urls());
}

// A member that was away when it was removed learns it from whoever it meets, and never counts again.
TEST(Cluster, WhoWasAwayWhenItWasRemovedIsTold) {
  TestCluster cluster(3);
  cluster.form();
  cluster.run_for(6 * kSecond);
  ASSERT_TRUE(cluster.make_leader(0));
  for (size_t away : {1, 2}) {
    MemberId id = cluster.node(away).member_id();
    cluster.kill(away);
    cluster.run_for(kSecond);
    ASSERT_TRUE(change(cluster, 0, of(Kind::kRemove, id)).status.is_ok());
    cluster.start(away);
    EXPECT_TRUE(cluster.wait([&] { return cluster.fatal(away) != ""; }));
    EXPECT_NE(cluster.fatal(away).find("permanently removed"), std::string::npos) << cluster.fatal(away);
    ASSERT_TRUE(cluster.put(0, "k", "1").is_ok());
    if (away == 1) break;  // of two, one that is away costs the quorum
  }
}

// A cluster of three whose members are replaced by members 3 and 4.
class Replacing : public ::testing::Test {
 protected:
  void SetUp() override { cluster.run_for(6 * kSecond); }
  void replace(size_t old, size_t successor) {
    state::MemberChange request = add(successor, true);
    request.replaces = cluster.node(old).member_id();
    const Changed added = change(cluster, old, request);
    ASSERT_EQ(added.status, Status());
    g.join(successor, added.id, old);
    ASSERT_TRUE(cluster.wait([&] { return !cluster.running(old); }, 60 * kSecond));
  }
  void expect_to_rejoin(size_t member = 1) {
    cluster.start(member);
    ASSERT_TRUE(g.serves(member)) << cluster.fatal(member);
    EXPECT_EQ(cluster.put(member, "k", "v"), Status());
    EXPECT_EQ(cluster.node(member).members(), cluster.node(3).members());
  }
  Growing g{5, 3};
  TestCluster& cluster = g.cluster;
};

// The first term has no name in the history.
TEST_F(Replacing, AMemberVotesForAnUnknownCandidateAfterTheFirstTerm) {
  const size_t leader = cluster.wait_for_leader(), away = (leader + 1) % 3;
  cluster.kill(away);
  replace((leader + 2) % 3, 3);
  cluster.kill(leader);
  expect_to_rejoin(away);
}

// The same flags give the same IDs. Member 3 has met the former member 0, but not member 1.
TEST_F(Replacing, ALeftOverMemberDoesNotHarmANewClusterWithTheSameIds) {
  ASSERT_TRUE(cluster.make_leader(0));
  cluster.kill(1);
  replace(2, 3);
  for (int i = 0; i < 50; ++i) ASSERT_EQ(cluster.put(0, "k", "old"), Status());
  cluster.kill(0);
  cluster.run_for(kSecond);
  for (size_t m : {0, 1, 2}) cluster.world().disk(cluster.host(m)).wipe();
  for (size_t m : {0, 1}) {
    cluster.world().disk(cluster.host(m)).make_durable_dir("/vol");
    cluster.isolate(m, true);
    cluster.world().set_link(cluster.host(m), cluster.host(3), true);
    cluster.world().set_link(cluster.host(3), cluster.host(m), true);
    cluster.start(m);
  }
  cluster.run_for(10 * kSecond);
  for (size_t m : {0, 1}) ASSERT_TRUE(cluster.running(m)) << cluster.fatal(m);
  for (size_t m : {0, 1}) cluster.isolate(m, false);
  ASSERT_TRUE(g.serves(0) && g.serves(1));
  EXPECT_EQ(cluster.put(1, "k", "new"), Status());
}

// Member 1 is down while member 3 takes the place of member 0.
class Away : public Replacing {
 protected:
  void SetUp() override {
    Replacing::SetUp();
    ASSERT_TRUE(cluster.make_leader(0));
    cluster.kill(1);
    replace(0, 3);
  }
};

TEST_F(Away, AMemberFollowsALeaderThatItDoesNotKnow) {
  ASSERT_TRUE(cluster.make_leader(3));
  expect_to_rejoin();
}

TEST_F(Away, AMemberVotesForACandidateThatItDoesNotKnow) {
  cluster.kill(2);
  cluster.run_for(5 * kSecond);
  expect_to_rejoin();
}

TEST_F(Away, AMemberReturnsWhenAllThatItKnewAreReplaced) {
  replace(2, 4);
  expect_to_rejoin();
}

// Member 3 still has member 1 in its list, and goes on dialing it.
TEST_F(Away, AMemberThatWasForcedAloneStaysApart) {
  ASSERT_TRUE(cluster.make_leader(3));
  for (bool force : {true, false}) {
    g.force_new_cluster = force;
    cluster.start(1);
    ASSERT_TRUE(g.serves(1));
    cluster.run_for(10 * kSecond);
    ASSERT_TRUE(cluster.running(1)) << cluster.fatal(1);
    EXPECT_EQ(cluster.node(1).members().size(), 1u);
    EXPECT_TRUE(cluster.node(1).transport().peers().empty());
    EXPECT_EQ(cluster.put(1, "alone", "v"), Status());
    cluster.kill(1);
    for (int i = 0; i < 20; ++i) ASSERT_EQ(cluster.put(3, "k", "v"), Status());
  }
}

// Else a member could hold writes of a term without knowing whose term it was.
TEST(Cluster, ANewLeaderNamesItsTermBeforeWritesThatWaited) {
  TestCluster cluster(3);
  cluster.form();
  cluster.run_for(2 * kSecond);
  for (size_t m : {0, 1, 2}) cluster.kill(m);
  for (size_t m : {0, 1, 2}) cluster.start(m);
  for (size_t m : {0, 1, 2}) {
    ASSERT_TRUE(cluster.wait([&] { return cluster.running(m); }));
    cluster.in_turn(m, [](Node& n) { n.propose(mvcc::PutRequest{"k", "v"}, [](auto&&...) {}); });
  }
  const raft::Raft& raft = cluster.node(cluster.wait_for_leader()).raft();
  const Index second = raft.log().last_with_term_at_most(raft.last_index(), raft.term() - 1) + 2;
  ASSERT_TRUE(cluster.wait([&] { return raft.last_index() >= second; }));
  EXPECT_TRUE(state::is_of_kind(state::kEntryTerm, raft.log().slice(second, second, SIZE_MAX)[0]));
}

TEST(Cluster, AProbeProvesWritesAndChangesNothing) {
  TestCluster cluster(3);
  cluster.form();
  auto probe = [&](size_t by) {
    Status out;
    bool answered = false;
    cluster.in_turn(by, [&](Node& n) {
      n.proposals().probe_write([&](const Status& s) {
        answered = true;
        out = s;
      });
    });
    EXPECT_TRUE(cluster.wait([&] { return answered; }));
    return out;
  };
  ASSERT_TRUE(cluster.put(0, "k", "1").is_ok());
  int64_t revision = cluster.node(0).keyspace().revision();
  for (size_t m = 0; m < 3; ++m) {
    Index before = cluster.node(m).applied();
    EXPECT_TRUE(probe(m).is_ok());
    EXPECT_GT(cluster.node(m).applied(), before);
    EXPECT_EQ(cluster.node(m).keyspace().revision(), revision);
  }
  for (size_t m : {0, 1, 2}) cluster.isolate(m, true);
  EXPECT_EQ(probe(0), err_timeout());
}

TEST(Cluster, LeadershipIsMovedOrRefused) {
  TestCluster cluster(3);
  cluster.form();
  ASSERT_TRUE(cluster.make_leader(0));
  auto move = [&](size_t by, MemberId to) {
    Status out;
    bool answered = false;
    cluster.in_turn(by, [&](Node& n) {
      n.leadership().move_leader(to, [&](const Status& s) {
        answered = true;
        out = s;
      });
    });
    EXPECT_TRUE(cluster.wait([&] { return answered; }));
    return out;
  };
  EXPECT_EQ(move(1, cluster.node(1).member_id()).message(), "etcdserver: not leader");
  EXPECT_EQ(move(0, MemberId(5)).message(), "etcdserver: bad leader transferee");
  EXPECT_TRUE(move(0, cluster.node(0).member_id()).is_ok());
  EXPECT_TRUE(move(0, cluster.node(2).member_id()).is_ok());
  EXPECT_TRUE(cluster.wait([&] { return cluster.node(2).is_leader(); }));
  cluster.isolate(1, true);
  EXPECT_EQ(move(2, cluster.node(1).member_id()).message(),
            "etcdserver: request timed out, leader transfer took too long");
}

// A member that goes on alone: what --force-new-cluster does.
class Forced : public ::testing::Test {
 protected:
  void go_on_alone(size_t member) {
    force[member] = true;
    cluster.start(member);
    ASSERT_TRUE(cluster.wait([&] { return cluster.running(member) && cluster.node(member).published(); }));
  }
  void expect_alone(size_t member) {
    const Node& n = cluster.node(member);
    EXPECT_EQ(n.members().size(), 1u);
    EXPECT_TRUE(n.members().contains(n.member_id()));
    EXPECT_EQ(n.state().removed().size(), 2u);
    EXPECT_EQ(n.raft().config(), state::configuration_of(n.members()));
    EXPECT_TRUE(n.is_leader());
  }
  std::array<bool, 3> force{};
  std::vector<std::string> urls;
  TestCluster cluster{3, [this](size_t m, Config& c) {
                        c.force_new_cluster = force[m];
                        c.peer_urls = urls;
                      }};
};

TEST_F(Forced, TheSurvivorKeepsAllThatWasAcknowledged) {
  cluster.form();
  ASSERT_TRUE(cluster.make_leader(1));
  cluster.isolate(2, true);
  // Acknowledged by 0 and 1; 0 ends at once and may not know that it is committed.
  for (int i = 0; i < 5; ++i) ASSERT_TRUE(cluster.put(1, "k" + std::to_string(i), "v").is_ok());
  ClusterId before = cluster.node(0).cluster_id();
  for (size_t m : {0, 1, 2}) cluster.kill(m);
  go_on_alone(0);
  expect_alone(0);
  EXPECT_EQ(cluster.node(0).cluster_id(), before);
  for (int i = 0; i < 5; ++i) EXPECT_EQ(cluster.get_local(0, "k" + std::to_string(i)), "v") << i;
  EXPECT_TRUE(cluster.put(0, "after", "1").is_ok());
  // It stays so without the flag, and with it nothing more happens.
  for (bool again : {false, true}) {
    cluster.kill(0);
    force[0] = again;
    cluster.start(0);
    ASSERT_TRUE(cluster.wait([&] { return cluster.running(0) && cluster.node(0).published(); }));
    expect_alone(0);
    EXPECT_EQ(cluster.get_local(0, "after"), "1");
  }
}

TEST_F(Forced, TheOthersAreToldThatTheyAreOut) {
  cluster.form();
  ASSERT_TRUE(cluster.put(0, "k", "v").is_ok());
  for (size_t m : {0, 1, 2}) cluster.kill(m);
  go_on_alone(0);
  cluster.isolate(2, true);
  cluster.start(1);
  ASSERT_TRUE(cluster.wait([&] { return !cluster.fatal(1).empty(); }, 60 * kSecond));
  EXPECT_NE(cluster.fatal(1).find("removed"), std::string::npos) << cluster.fatal(1);
  EXPECT_TRUE(cluster.put(0, "k", "w").is_ok());
  expect_alone(0);
}

// The others were only out of sight: who says that they were removed does not end them.
TEST_F(Forced, AHealthyMajorityGoesOn) {
  cluster.form();
  ASSERT_TRUE(cluster.make_leader(1));
  cluster.kill(0);
  cluster.isolate(0, true);
  go_on_alone(0);
  cluster.isolate(0, false);
  cluster.run_for(20 * kSecond);
  expect_alone(0);
  for (size_t m : {1, 2}) {
    ASSERT_TRUE(cluster.running(m)) << cluster.fatal(m);
    EXPECT_TRUE(cluster.put(m, "k", "v").is_ok());
    EXPECT_EQ(cluster.node(m).members().size(), 3u);
  }
}

TEST_F(Forced, ItTakesThePeerUrlsOfItsFlags) {
  cluster.form();
  for (size_t m : {0, 1, 2}) cluster.kill(m);
  urls = {"http://10.0.0.7:2380"};
  go_on_alone(0);
  ASSERT_TRUE(cluster.wait([&] { return cluster.node(0).members().begin()->second.peer_urls == urls; }));
}

// A change that was under way is settled by the forced one behind it.
TEST_F(Forced, AnAdditionThatNobodyCouldCommitIsGone) {
  cluster.form();
  ASSERT_TRUE(cluster.make_leader(0));
  cluster.run_for(6 * kSecond);
  for (size_t m : {1, 2}) cluster.kill(m);
  bool answered = false;
  cluster.in_turn(0, [&](Node& n) {
    state::MemberChange c;
    c.peer_urls = {"http://10.0.0.9:2380"};
    n.membership().change(c, 0, [&](const Status&, const state::MemberChange*) { answered = true; });
  });
  ASSERT_TRUE(cluster.wait([&] { return answered; }));
  cluster.kill(0);
  go_on_alone(0);
  EXPECT_EQ(cluster.node(0).members().size(), 1u);
  EXPECT_TRUE(cluster.put(0, "k", "v").is_ok());
}

// The level of a program is what its cluster may go back to (--downgrade-check-time looks whether it has).
TEST(Cluster, ADowngradeIsOverWhenAllHaveArrived) {
  for (io::Nanos interval : {io::Nanos{0}, 2 * kSecond}) {
    bool old_program = false;
    TestCluster cluster(3, [&](size_t, Config& c) {
      c.level = old_program ? state::ApiLevel{3, 6} : state::ApiLevel{3, 7};
      c.downgrade_check_interval = interval;
    });
    cluster.form();
    auto all = [&](auto condition) {
      return cluster.wait([&] {
        for (size_t m : {0, 1, 2})
          if (!cluster.running(m) || !condition(cluster.node(m).state().cluster_version())) return false;
        return true;
      });
    };
    ASSERT_TRUE(all([](const state::ClusterVersion& v) { return v.version == "3.7.0"; }));
    cluster.in_turn(0, [](Node& n) {
      n.versions().change_version({state::VersionChange::Kind::kEnableDowngrade, "3.6.0"}, [](const Status&) {});
    });
    ASSERT_TRUE(all([](const state::ClusterVersion& v) { return v.version == "3.6.0" && v.downgrade_enabled(); }));
    old_program = true;
    // The older program must find the version in a checkpoint, as after an orderly stop.
    for (size_t m : {0, 1, 2}) cluster.in_turn(m, [](Node& n) { n.checkpointer().request(); });
    cluster.run_for(kSecond);
    for (size_t m : {0, 1, 2}) cluster.kill(m);
    for (size_t m : {0, 1, 2}) cluster.start(m);
    cluster.wait_for_leader();
    if (interval > 0) {
      EXPECT_TRUE(all([](const state::ClusterVersion& v) { return !v.downgrade_enabled(); }));
    } else {
      cluster.run_for(30 * kSecond);
      EXPECT_TRUE(all([](const state::ClusterVersion& v) { return v.downgrade_enabled(); }));
    }
    EXPECT_TRUE(all([](const state::ClusterVersion& v) { return v.version == "3.6.0"; }));
  }
}

}  // namespace
}  // namespace fairlead::node
