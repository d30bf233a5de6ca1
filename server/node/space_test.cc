// Quota, alarms, hashes and the cleaner of whole nodes, on a few simulated members.
#include <gtest/gtest.h>

#include <functional>

#include "server/mvcc/errors.h"
#include "server/node/cluster_for_test.h"

namespace fairlead::node {
namespace {

using io::kMillisecond;
using io::kSecond;

struct Answer {
  bool there = false;
  Status status;
  std::vector<state::Alarm> alarms;
};

Answer alarm(TestCluster& cluster, size_t member, state::AlarmAction action, state::Alarm what) {
  Answer out;
  cluster.in_turn(member, [&](Node& n) {
    n.alarm_changes().change(action, what, [&out](const Status& s, const std::vector<state::Alarm>& alarms) {
      out = {true, s, alarms};
    });
  });
  EXPECT_TRUE(cluster.wait([&] { return out.there; }));
  return out;
}

template <typename Request>
Status ask(TestCluster& cluster, size_t member, const Request& request) {
  bool there = false;
  Status status;
  cluster.in_turn(member, [&](Node& n) {
    n.propose(request, [&](const Status& s, const mvcc::ApplyResult*) { there = true, status = s; });
  });
  EXPECT_TRUE(cluster.wait([&] { return there; }));
  return status;
}

mvcc::DeleteRangeRequest delete_of(std::string_view key) {
  mvcc::DeleteRangeRequest r;
  r.key = key;
  return r;
}

struct Hashed {
  bool there = false;
  Status status;
  HashReply reply;
};
Hashed hash(TestCluster& cluster, size_t member, int64_t revision) {
  Hashed out;
  cluster.in_turn(member, [&](Node& n) {
    n.hasher().hash_kv(revision, [&out](const Status& s, const HashReply& r) { out = {true, s, r}; });
  });
  EXPECT_TRUE(cluster.wait([&] { return out.there; }));
  return out;
}

// ---- quota and alarms

TEST(NodeAlarm, ReachingTheQuotaRaisesItEverywhereBeforeTheClientKnows) {
  TestCluster cluster(3, [](size_t, Config& c) {
    c.quota_bytes = 20'000;
    c.auto_disarm_delay = 0;
  });
  cluster.form();
  size_t follower = (cluster.wait_for_leader() + 1) % 3;
  Status status;
  for (int i = 0; i < 50 && status.is_ok(); ++i) status = cluster.put(follower, "k", std::string(1000, 'x'));
  EXPECT_EQ(status, state::err_no_space());
  state::Alarm raised{cluster.node(follower).member_id(), state::AlarmType::kNoSpace};
  EXPECT_TRUE(cluster.node(follower).state().alarms().all().contains(raised))
      << "it is on when the client reads the error";
  ASSERT_TRUE(cluster.wait([&] {
    for (size_t m = 0; m < 3; ++m)
      if (!cluster.node(m).state().alarms().all().contains(raised)) return false;
    return true;
  }));
  size_t other = (follower + 1) % 3;
  mvcc::TxnRequest with_put, without;
  mvcc::PutRequest put;
  put.key = "t";
  with_put.failure.push_back({put});
  without.success.push_back({delete_of("nothing")});
  without.failure.push_back({delete_of("nothing")});
  EXPECT_EQ(cluster.put(other, "a", "b"), state::err_no_space());
  EXPECT_EQ(ask(cluster, other, with_put), state::err_no_space()) << "whichever branch is taken";
  EXPECT_TRUE(ask(cluster, other, without).is_ok());
  EXPECT_TRUE(ask(cluster, other, delete_of("k")).is_ok());
  mvcc::CompactRequest compact;
  compact.revision = cluster.node(other).keyspace().revision();
  EXPECT_TRUE(ask(cluster, other, compact).is_ok());
  ASSERT_TRUE(cluster.wait([&] { return cluster.node(other).keyspace().bytes_logical() < 5000; }));
  EXPECT_EQ(cluster.put(other, "a", "b"), state::err_no_space()) << "room alone does not end it";
  EXPECT_EQ(alarm(cluster, other, state::AlarmAction::kDeactivate, raised).alarms, std::vector<state::Alarm>{raised});
  EXPECT_EQ(alarm(cluster, other, state::AlarmAction::kDeactivate, raised).alarms, std::vector<state::Alarm>{});
  EXPECT_TRUE(cluster.put(other, "a", "b").is_ok());
}

TEST(NodeAlarm, LivesThroughRestartsAndSnapshots) {
  TestCluster cluster(3, [](size_t, Config& c) {
    c.checkpoint_log_bytes = 64 << 10;
    c.log_keep_bytes = 0;
    c.recent_entries_bytes = 64 << 10;
  });
  cluster.form();
  cluster.isolate(2, true);
  size_t leader = cluster.wait_for_leader();
  if (leader == 2) {
    ASSERT_TRUE(cluster.wait([&] { return cluster.node(0).is_leader() || cluster.node(1).is_leader(); }));
  }
  ASSERT_TRUE(
      alarm(cluster, 0, state::AlarmAction::kActivate, {MemberId(7), state::AlarmType::kNoSpace}).status.is_ok());
  EXPECT_EQ(cluster.put(0, "a", "b"), state::err_no_space());
  ASSERT_TRUE(
      alarm(cluster, 0, state::AlarmAction::kDeactivate, {MemberId(7), state::AlarmType::kNoSpace}).status.is_ok());
  for (int i = 0; i < 200; ++i) ASSERT_TRUE(cluster.put(0, "k", std::string(2000, 'x')).is_ok());
  ASSERT_TRUE(
      alarm(cluster, 0, state::AlarmAction::kActivate, {MemberId(8), state::AlarmType::kNoSpace}).status.is_ok());
  for (int i = 0; i < 2; ++i) {
    uint64_t checkpoints = cluster.node(0).stats().checkpoints;
    cluster.in_turn(0, [](Node& n) { n.checkpointer().request(); });
    cluster.in_turn(1, [](Node& n) { n.checkpointer().request(); });
    ASSERT_TRUE(cluster.wait([&] { return cluster.node(0).stats().checkpoints > checkpoints; }));
    ASSERT_TRUE(ask(cluster, 0, delete_of("nothing")).is_ok());
  }
  cluster.isolate(2, false);
  std::set<state::Alarm> want = {{MemberId(8), state::AlarmType::kNoSpace}};
  ASSERT_TRUE(cluster.wait([&] { return cluster.node(2).state().alarms().all() == want; }))
      << "by the log or a snapshot";
  cluster.kill(0);
  ASSERT_TRUE(cluster.wait([&] { return !cluster.running(0); }));
  cluster.start(0);
  ASSERT_TRUE(cluster.wait([&] { return cluster.running(0) && cluster.node(0).state().alarms().all() == want; }));
}

TEST(NodeAlarm, EndsByItselfOnlyAfterItsTimeBelowTheMark) {
  TestCluster cluster(1, [](size_t, Config& c) {
    c.quota_bytes = 20'000;
    c.auto_disarm_delay = 10 * kSecond;
  });
  cluster.form();
  Status status;
  for (int i = 0; i < 50 && status.is_ok(); ++i) status = cluster.put(0, "k", std::string(1000, 'x'));
  cluster.run_for(20 * kSecond);
  EXPECT_TRUE(cluster.node(0).state().alarms().any(state::AlarmType::kNoSpace)) << "there is no room yet";
  mvcc::CompactRequest compact;
  compact.revision = cluster.node(0).keyspace().revision();
  ASSERT_TRUE(ask(cluster, 0, compact).is_ok());
  cluster.run_for(8 * kSecond);
  EXPECT_TRUE(cluster.node(0).state().alarms().any(state::AlarmType::kNoSpace)) << "not for long enough";
  cluster.run_for(5 * kSecond);
  EXPECT_FALSE(cluster.node(0).state().alarms().any(state::AlarmType::kNoSpace));
  EXPECT_TRUE(cluster.put(0, "k", "1").is_ok());
}

TEST(NodeRoom, CountsWhatWasTakenSinceTheLastLook) {
  FreeSpace room(100);
  EXPECT_FALSE(room.update_low({}, false)) << "nothing is known yet";
  EXPECT_TRUE(room.update_low({}, true)) << "but that the log has found none";
  room.set_measurement({1000, 1000, false}, {500, 300, 0});
  EXPECT_FALSE(room.update_low({500, 300, 0}, false));
  EXPECT_EQ(room.for_data({600, 400, 80}), 1000u - 100 - 100 - 90);
  EXPECT_EQ(room.for_data({100, 100, 0}), 1000u) << "what went since is for the next look to find";
  EXPECT_TRUE(room.update_low({900, 800, 10}, false));
  EXPECT_TRUE(room.update_low({900, 701, 0}, false)) << "a little more room is not enough";
  EXPECT_FALSE(room.update_low({900, 700, 0}, false));
  room.set_measurement({1000, 30, true}, {});
  EXPECT_TRUE(room.update_low({}, false)) << "the log's disk is the smaller one";
  EXPECT_EQ(room.for_data({0, 900, 0}), 1000u);
}

TEST(NodeRoom, TheLogTakesAShareOfASmallDisk) {
  FreeSpace room(64 << 20);
  EXPECT_EQ(room.log_share({}, 128 << 20), 128u << 20);
  room.set_measurement({200 << 20, 200 << 20, false}, {0, 40 << 20, 0});
  EXPECT_EQ(room.log_share({0, 40 << 20, 0}, 128 << 20), 30u << 20);
  room.set_measurement({0, 0, false}, {});
  EXPECT_EQ(room.log_share({}, 128 << 20), 4u << 20);
}

TEST(NodeAlarm, AFullDiskIsAnAlarmBeforeItIsAFailure) {
  TestCluster cluster(3, [](size_t, Config& c) {
    c.free_space_floor_bytes = 200'000;
    c.ballast_bytes = 160'000;
    c.space_look_interval = kSecond;
    c.auto_disarm_delay = 3 * kSecond;
  });
  cluster.form();
  size_t full = (cluster.wait_for_leader() + 1) % 3;
  io::sim::DiskImage& disk = cluster.world().disk(cluster.host(full));
  auto ballast = [&] {
    uint64_t bytes = 0;
    for (const auto& [path, size] : disk.files()) bytes += path.find("/ballast") == std::string::npos ? 0 : size;
    return bytes;
  };
  ASSERT_TRUE(cluster.wait([&] { return ballast() == 160'000; })) << "it is there in advance";
  uint64_t unlimited = disk.faults.capacity_bytes;
  disk.faults.capacity_bytes = disk.used_bytes() + 10'000;
  std::set<state::Alarm> want = {{cluster.node(full).member_id(), state::AlarmType::kNoSpace}};
  for (size_t m = 0; m < 3; ++m)
    ASSERT_TRUE(cluster.wait([&] { return cluster.node(m).state().alarms().all() == want; }));
  EXPECT_EQ(ballast(), 160'000u) << "nobody needs it yet";
  EXPECT_EQ(cluster.put(0, "k", "1"), state::err_no_space());
  EXPECT_TRUE(ask(cluster, 0, delete_of("k")).is_ok());
  uint64_t checkpoints = cluster.node(full).stats().checkpoints;
  cluster.in_turn(full, [](Node& n) { n.checkpointer().request(); });
  ASSERT_TRUE(cluster.wait([&] { return cluster.node(full).stats().checkpoints > checkpoints; }));
  EXPECT_LT(ballast(), 160'000u) << "a checkpoint has taken its room from it";
  EXPECT_GT(ballast(), 0u);
  cluster.run_for(20 * kSecond);
  EXPECT_EQ(cluster.node(0).state().alarms().all(), want) << "nobody else can tell that there is room";
  disk.faults.capacity_bytes = unlimited;
  ASSERT_TRUE(cluster.wait([&] { return cluster.node(0).state().alarms().all().empty(); }));
  EXPECT_TRUE(cluster.put(0, "k", "1").is_ok());
  ASSERT_TRUE(cluster.wait([&] { return ballast() == 160'000; })) << "and there again";
  EXPECT_EQ(cluster.fatal(full), "");
}

// No look comes in time: the member counts its own writes, and the log waits for room rather than fail.
TEST(NodeAlarm, ADiskThatFillsAtOnceEndsNoMember) {
  TestCluster cluster(1, [](size_t, Config& c) {
    c.free_space_floor_bytes = 300'000;
    c.ballast_bytes = 160'000;
    c.space_look_interval = 3600 * kSecond;
    c.auto_disarm_delay = 3 * kSecond;
  });
  cluster.form();
  cluster.run_for(kSecond);
  io::sim::DiskImage& disk = cluster.world().disk(cluster.host(0));
  uint64_t unlimited = disk.faults.capacity_bytes;
  disk.faults.capacity_bytes = disk.used_bytes() + 500'000;
  Status status;
  int puts = 0;
  for (; puts < 1000 && status.is_ok(); ++puts) status = cluster.put(0, "k", std::string(5000, 'x'));
  EXPECT_EQ(status, state::err_no_space());
  EXPECT_GT(puts, 5);
  EXPECT_LT(puts, 400);
  // All is deleted and compacted: the room comes back, and with it the service.
  ASSERT_TRUE(ask(cluster, 0, delete_of("k")).is_ok());
  ASSERT_TRUE(ask(cluster, 0, mvcc::CompactRequest{cluster.node(0).keyspace().revision(), false}).is_ok());
  ASSERT_TRUE(cluster.wait([&] { return cluster.node(0).store().stats().bytes < 10'000; }));
  disk.faults.capacity_bytes = unlimited;
  ASSERT_TRUE(cluster.wait([&] { return cluster.node(0).state().alarms().all().empty(); }));
  EXPECT_TRUE(cluster.put(0, "k", "1").is_ok());
  EXPECT_EQ(cluster.fatal(0), "");
}

// Shrinking the log can free just enough space to end the alarm before the administrator compacts.
TEST(NodeAlarm, ACompactionFreesSpacePromptlyAfterTheDiskWasFull) {
  TestCluster cluster(1, [](size_t, Config& c) {
    c.free_space_floor_bytes = 20 << 20;
    c.space_look_interval = kSecond;
    c.auto_disarm_delay = 3 * kSecond;
  });
  cluster.form();
  for (int i = 0; i < 100; ++i) ASSERT_TRUE(cluster.put(0, "k", std::string(5000, 'x')).is_ok());
  cluster.in_turn(0, [](Node& n) { n.checkpointer().request(); });
  ASSERT_TRUE(cluster.wait([&] { return cluster.node(0).store().stats().records >= 100; }));
  io::sim::DiskImage& disk = cluster.world().disk(cluster.host(0));
  disk.faults.capacity_bytes = disk.used_bytes() + (10 << 20);
  ASSERT_TRUE(cluster.wait([&] { return !cluster.node(0).state().alarms().all().empty(); }));
  disk.faults.capacity_bytes = disk.used_bytes() + (50 << 20);
  ASSERT_TRUE(cluster.wait([&] { return cluster.node(0).state().alarms().all().empty(); }));
  ASSERT_TRUE(ask(cluster, 0, mvcc::CompactRequest{cluster.node(0).keyspace().revision(), false}).is_ok());
  cluster.run_for(10 * kSecond);
  EXPECT_LT(cluster.node(0).store().stats().records, 20u);
}

TEST(NodeAlarm, CorruptStopsWritesAndNotReads) {
  TestCluster cluster(1);
  cluster.form();
  ASSERT_TRUE(cluster.put(0, "k", "1").is_ok());
  ASSERT_TRUE(
      alarm(cluster, 0, state::AlarmAction::kActivate, {MemberId(), state::AlarmType::kCorrupt}).status.is_ok());
  EXPECT_EQ(cluster.put(0, "k", "2"), state::err_corrupt());
  EXPECT_EQ(ask(cluster, 0, delete_of("k")), state::err_corrupt());
  EXPECT_EQ(ask(cluster, 0, mvcc::CompactRequest{2, false}), state::err_corrupt());
  EXPECT_EQ(cluster.get_local(0, "k"), "1");
  EXPECT_EQ(state::alarm_text({MemberId(), state::AlarmType::kCorrupt}), "alarm:CORRUPT");
}

// ---- hashes

TEST(NodeHash, EqualOnMembersWhateverTheirDisksLookLike) {
  TestCluster cluster(3, [](size_t member, Config& c) {
    c.checkpoint_tail_bytes = member == 0 ? 4 << 10 : 32 << 20;
    c.cleaner.dead_bytes_min = 1;
    c.cleaner.dead_percent_min = member == 1 ? 1 : 101;
  });
  cluster.form();
  for (int i = 0; i < 60; ++i) ASSERT_TRUE(cluster.put(0, "k" + std::to_string(i % 7), std::to_string(i)).is_ok());
  for (int round = 0; round < 4; ++round) {
    int64_t newest = cluster.node(0).keyspace().revision();
    for (int64_t revision : {int64_t{0}, newest, newest - 10}) {
      Hashed first = hash(cluster, 0, revision);
      ASSERT_TRUE(first.status.is_ok()) << first.status.to_string();
      for (size_t m : {1, 2}) {
        ASSERT_TRUE(cluster.wait([&] { return cluster.node(m).applied() == cluster.node(0).applied(); }));
        Hashed other = hash(cluster, m, revision);
        EXPECT_EQ(other.reply.kv.hash, first.reply.kv.hash) << "revision " << revision << " member " << m;
        EXPECT_EQ(other.reply.kv.compact_revision, first.reply.kv.compact_revision);
      }
    }
    ASSERT_TRUE(ask(cluster, 0, mvcc::CompactRequest{newest - 10, false}).is_ok());
    ASSERT_TRUE(ask(cluster, 0, delete_of("k" + std::to_string(round))).is_ok());
    for (int i = 0; i < 20; ++i) ASSERT_TRUE(cluster.put(0, "k" + std::to_string(i % 5), "again").is_ok());
    cluster.run_for(3 * kSecond);
  }
  EXPECT_EQ(hash(cluster, 0, 2).status, mvcc::err_compacted());
  EXPECT_EQ(hash(cluster, 0, 100'000).status, mvcc::err_future_revision());
}

// Declares one live record of the stopped member dead: what a bug in a disk or in us would look like.
void damage(TestCluster& cluster, size_t member) {
  cluster.kill(member);
  ASSERT_TRUE(cluster.wait([&] { return !cluster.running(member); }));
  io::World world = cluster.world().start_process(cluster.host(member));
  bool done = false;
  std::unique_ptr<storage::Store> store;
  storage::RecoveredLog log;
  cluster.world().post(cluster.host(member), [&] {
    storage::OpenArgs args;
    args.dir = cluster.data_dir(member);
    args.may_create = false;
    auto opened = storage::Store::open(world, args);
    ASSERT_TRUE(opened.is_ok()) << opened.status().to_string();
    store = std::move(opened->store);
    log = std::move(opened->log);
    auto tail = std::make_shared<mvcc::FrozenTail>();
    tail->revision = store->state().revision;
    tail->compact_revision = store->state().compact_revision;
    tail->dead_keys.push_back({3, 0});
    storage::CheckpointArgs checkpoint;
    checkpoint.applied = store->state().applied;
    checkpoint.applied_term = store->state().applied_term;
    checkpoint.config = store->state().config;
    checkpoint.feature_level = store->state().feature_level;
    checkpoint.log_position = log.log->durable_position();
    checkpoint.tail = tail;
    store->checkpoint(checkpoint, [&](Status s) {
      EXPECT_TRUE(s.is_ok()) << s.to_string();
      done = true;
    });
  });
  ASSERT_TRUE(cluster.wait([&] { return done; }));
  store.reset();
  log.log.reset();
  cluster.kill(member);
}

void prepare(TestCluster& cluster) {
  cluster.form();
  for (int i = 0; i < 10; ++i) ASSERT_TRUE(cluster.put(0, "k" + std::to_string(i), "value").is_ok());
  for (size_t m = 0; m < 3; ++m) {
    uint64_t before = cluster.node(m).stats().checkpoints;
    cluster.in_turn(m, [](Node& n) { n.checkpointer().request(); });
    ASSERT_TRUE(cluster.wait([&] { return cluster.node(m).stats().checkpoints > before; }));
  }
}

// A hash that waits for a checkpoint while a snapshot is switched in: the files are the new state's already, compacted
// further than the old keyspace knows. Such a hash would be nobody's, and its member taken for corrupt.
TEST(NodeHash, AStateThatIsBeingSwitchedInIsNotHashed) {
  TestCluster cluster(3, [](size_t, Config& c) {
    c.checkpoint_interval = 3600 * kSecond;
    c.log_keep_bytes = 0;
  });
  cluster.form();
  ASSERT_TRUE(cluster.make_leader(0));
  auto put = [&](int times) {
    for (int i = 0; i < times; ++i)
      ASSERT_TRUE(cluster.put(0, "k" + std::to_string(i % 5), std::string(2000, 'x')).is_ok());
  };
  put(10);
  int64_t seen = cluster.node(0).keyspace().revision();
  cluster.workers(2).hold_next();
  cluster.in_turn(2, [](Node& n) { n.checkpointer().request(); });
  ASSERT_TRUE(cluster.wait([&] { return cluster.workers(2).holding(); }));
  put(10);
  ASSERT_TRUE(cluster.wait([&] { return cluster.node(2).keyspace().revision() == seen + 10; }));
  cluster.isolate(2, true);
  for (size_t m : {0, 1}) cluster.world().reset_connections(cluster.host(m), cluster.host(2));
  Hashed late;
  cluster.in_turn(2, [&](Node& n) {
    n.hasher().hash_kv(seen + 10, [&late](const Status& s, const HashReply& r) { late = {true, s, r}; });
  });
  put(100);
  cluster.run_for(1200 * io::kMillisecond);  // The leader keeps its log for an election timeout.
  ASSERT_TRUE(ask(cluster, 0, mvcc::CompactRequest{cluster.node(0).keyspace().revision(), false}).is_ok());
  for (int i = 0; i < 2; ++i) {
    uint64_t checkpoints = cluster.node(0).stats().checkpoints;
    cluster.in_turn(0, [](Node& n) { n.checkpointer().request(); });
    ASSERT_TRUE(cluster.wait([&] { return cluster.node(0).stats().checkpoints > checkpoints; }));
    put(1);
  }
  cluster.isolate(2, false);
  cluster.run_for(2 * kSecond);  // the snapshot is there, and waits for the checkpoint
  ASSERT_FALSE(late.there);
  // From job to job, to the one that loads the new keyspace: the disk is ahead of what the loop knows.
  for (int jobs = 0; jobs < 10 && cluster.node(2).store().state().revision <= seen + 10; ++jobs) {
    cluster.workers(2).let_go();
    cluster.workers(2).hold_next();
    ASSERT_TRUE(cluster.wait([&] { return cluster.workers(2).holding(); }));
  }
  ASSERT_EQ(cluster.node(2).stats().snapshots_installed, 0u);
  ASSERT_GT(cluster.node(2).store().state().revision, seen + 10);
  cluster.run_for(kSecond);
  EXPECT_TRUE(late.there) << "it ends with the old index";
  cluster.workers(2).let_go();
  ASSERT_TRUE(cluster.wait([&] { return cluster.node(2).stats().snapshots_installed == 1; }));
  EXPECT_EQ(late.status, err_leader_changed());
}

TEST(NodeCorrupt, TheDifferingMemberIsFoundByThePeriodicCheck) {
  TestCluster cluster(3, [](size_t, Config& c) { c.corrupt_check_interval = 2 * kSecond; });
  prepare(cluster);
  cluster.run_for(10 * kSecond);
  for (size_t m = 0; m < 3; ++m)
    EXPECT_TRUE(cluster.node(m).state().alarms().all().empty()) << "equal data is not corrupt";
  damage(cluster, 1);
  cluster.start(1);
  ASSERT_TRUE(cluster.wait([&] { return cluster.running(1) && cluster.node(1).published(); }));
  std::set<state::Alarm> want = {{cluster.node(1).member_id(), state::AlarmType::kCorrupt}};
  ASSERT_TRUE(cluster.wait([&] { return cluster.node(0).state().alarms().all() == want; }));
  EXPECT_EQ(cluster.put(0, "k", "1"), Status()) << "the other two agree";
}

// A leader of an hour ago has in its log what it has not applied yet: the compaction of the others is no news that
// nobody may have. Here its entries do not reach the others, so that it cannot commit, and still it leads.
TEST(NodeCorrupt, ALeaderThatHasNotAppliedYetAccusesNobody) {
  TestCluster cluster(3, [](size_t, Config& c) { c.corrupt_check_interval = 2 * kSecond; });
  prepare(cluster);
  ASSERT_TRUE(cluster.make_leader(0));
  cluster.disturb(1, [](raft::Message m, const peer::MessageTap::Deliver& deliver) {
    if (auto* append = std::get_if<raft::Append>(&m.body)) append->commit = Index();
    if (auto* beat = std::get_if<raft::Heartbeat>(&m.body)) beat->commit = Index();
    deliver(std::move(m));
  });
  ASSERT_TRUE(ask(cluster, 0, mvcc::CompactRequest{8, false}).is_ok());
  cluster.run_for(kSecond);
  ASSERT_LT(cluster.node(1).keyspace().compact_revision(), 8);
  cluster.disturb(1, [](raft::Message m, const peer::MessageTap::Deliver& deliver) {
    if (!m.is<raft::AppendReply>()) deliver(std::move(m));
  });
  ASSERT_TRUE(cluster.make_leader(1));
  uint64_t before = cluster.node(1).stats().hash_checks;
  ASSERT_TRUE(cluster.wait([&] { return cluster.node(1).stats().hash_checks > before; }));
  ASSERT_TRUE(cluster.node(1).is_leader());
  ASSERT_LT(cluster.node(1).keyspace().compact_revision(), cluster.node(0).keyspace().compact_revision());
  cluster.disturb(1, {});
  ASSERT_TRUE(cluster.wait([&] { return cluster.node(1).keyspace().compact_revision() == 8; }));
  cluster.run_for(5 * kSecond);
  for (size_t m = 0; m < 3; ++m) EXPECT_TRUE(cluster.node(m).state().alarms().all().empty()) << "member " << m;
}

TEST(NodeCorrupt, TheDifferingMemberIsFoundAtACompaction) {
  TestCluster cluster(3, [](size_t, Config& c) {
    c.compact_hash_check = true;
    c.compact_hash_check_interval = 2 * kSecond;
  });
  prepare(cluster);
  damage(cluster, 2);
  cluster.start(2);
  ASSERT_TRUE(cluster.wait([&] { return cluster.running(2) && cluster.node(2).published(); }));
  cluster.run_for(10 * kSecond);
  EXPECT_TRUE(cluster.node(0).state().alarms().all().empty()) << "only compactions are compared";
  ASSERT_TRUE(ask(cluster, 0, mvcc::CompactRequest{8, false}).is_ok());
  std::set<state::Alarm> want = {{cluster.node(2).member_id(), state::AlarmType::kCorrupt}};
  ASSERT_TRUE(cluster.wait([&] { return cluster.node(0).state().alarms().all() == want; }));
}

TEST(NodeCorrupt, AStartThatFindsADifferenceIsRefused) {
  TestCluster cluster(3, [](size_t, Config& c) { c.initial_corrupt_check = true; });
  prepare(cluster);
  cluster.kill(0);
  ASSERT_TRUE(cluster.wait([&] { return !cluster.running(0); }));
  cluster.start(0);
  ASSERT_TRUE(cluster.wait([&] { return cluster.running(0) && cluster.node(0).published(); })) << "equal data starts";
  damage(cluster, 1);
  cluster.start(1);
  ASSERT_TRUE(cluster.wait([&] { return !cluster.fatal(1).empty(); }));
  EXPECT_NE(cluster.fatal(1).find("data inconsistency"), std::string::npos) << cluster.fatal(1);
}

// ---- cleaning

TEST(NodeDefragment, WritesDownWhatIsDeadThenCleansIt) {
  TestCluster cluster(1);
  cluster.form();
  for (int i = 0; i < 50; ++i) ASSERT_TRUE(cluster.put(0, "k", std::string(1000, 'x')).is_ok());
  cluster.in_turn(0, [](Node& n) { n.checkpointer().request(); });
  ASSERT_TRUE(cluster.wait([&] { return cluster.node(0).store().stats().bytes > 50'000; }));
  ASSERT_TRUE(ask(cluster, 0, mvcc::CompactRequest{cluster.node(0).keyspace().revision(), false}).is_ok());
  cluster.run_for(5 * kSecond);
  cluster.in_turn(0, [](Node& n) { n.checkpointer().defragment(); });
  ASSERT_TRUE(cluster.wait([&] { return cluster.node(0).checkpointer().cleaner_stats().rounds == 1; }));
  EXPECT_LT(cluster.node(0).store().stats().bytes, 5'000u);
  EXPECT_EQ(cluster.node(0).store().stats().dead_records, 0u);
  EXPECT_EQ(cluster.node(0).stats().defragment.count, 1u);
  EXPECT_EQ(cluster.get_local(0, "k"), std::string(1000, 'x'));
}

TEST(NodeDefragment, StartsWhileALimitedKeyIsWrittenSteadily) {
  TestCluster cluster(1);
  cluster.form();
  cluster.run_for(5 * kSecond);  // for the feature level
  mvcc::PutRequest beat;
  beat.key = "k";
  beat.value = "v";
  beat.keep_versions = 1;
  ASSERT_TRUE(ask(cluster, 0, beat).is_ok());
  int puts_left = 2000;
  bool over = false, started = false;
  std::function<void(Node&)> put_next = [&](Node& node) {
    const storage::CleanerStats& stats = node.checkpointer().cleaner_stats();
    started = stats.round_running || stats.rounds > 0;
    over = started || --puts_left == 0;
    if (over) return;
    node.propose(beat, [&put_next, &node](const Status& status, const mvcc::ApplyResult*) {
      if (status.is_ok()) put_next(node);
    });
  };
  cluster.in_turn(0, [&](Node& n) {
    n.checkpointer().defragment();
    put_next(n);
  });
  ASSERT_TRUE(cluster.wait([&] { return over; }));
  EXPECT_TRUE(started);
}

}  // namespace
}  // namespace fairlead::node
