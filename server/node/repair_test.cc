// Tests how nodes report disk damage, transfer leadership and repair their files.
#include "server/node/repair.h"

#include <gtest/gtest.h>

#include "server/node/cluster_for_test.h"
#include "server/storage/segment_format.h"

namespace fairlead::node {
namespace {

using io::kSecond;

constexpr int kKeys = 40;

std::string key(int i) { return "key" + std::to_string(100 + i); }
std::string value(int i) { return std::string(20'000, static_cast<char>('a' + i % 26)); }

class RepairTest : public ::testing::Test {
 protected:
  static constexpr size_t kOlder = 99;

  void make(size_t size, size_t older = kOlder) {
    cluster = std::make_unique<TestCluster>(size, [this, older](size_t member, Config& c) {
      if (adjust) adjust(c);
      c.value_cache_bytes = 1 << 10;  // values come from the disk
      if (member == older) c.feature_level = state::kLevelFirst;
    });
    cluster->form();
    for (int i = 0; i < kKeys; ++i) ASSERT_TRUE(cluster->put(0, key(i), value(i)).is_ok());
    for (size_t m = 0; m < size; ++m) checkpoint(m);
  }
  void checkpoint(size_t m) {
    Index upto = cluster->node(m).raft().commit();
    ASSERT_TRUE(cluster->wait([&] { return cluster->node(m).applied() >= upto; }));
    cluster->in_turn(m, [](Node& n) { n.checkpointer().request(); });
    ASSERT_TRUE(cluster->wait([&] { return cluster->node(m).store().state().applied >= upto; }));
    cluster->run_for(kSecond);
  }
  // Flips a bit in the middle of the largest segment, and returns the file name.
  std::string rot(size_t m) {
    io::sim::DiskImage& disk = cluster->world().disk(cluster->host(m));
    std::pair<uint64_t, std::string> largest;
    for (const auto& [path, bytes] : disk.files())
      if (path.find("/seg-") != std::string::npos) largest = std::max(largest, {bytes, path});
    EXPECT_GT(largest.first, 200'000u);
    EXPECT_TRUE(disk.flip_bit(largest.second, largest.first / 2, 5).is_ok());
    return largest.second.substr(largest.second.rfind('/') + 1);
  }
  // Returns the number of keys that the member cannot read locally.
  int unreadable(size_t m) {
    int failed = 0;
    for (int i = 0; i < kKeys; ++i) {
      bool answered = false;
      cluster->in_turn(m, [&](Node& n) {
        mvcc::RangeRequest request;
        std::string name = key(i);
        Bytes owner = Bytes::copy(name);
        request.key = owner.view();
        request.serializable = true;
        n.reads().range(owner, request, [&, i](const Status& s, const mvcc::RangeResult* result) {
          answered = true;
          failed += !s.is_ok() || result->kvs.items.size() != 1 || result->kvs.items[0].value != value(i);
        });
      });
      EXPECT_TRUE(cluster->wait([&] { return answered; }));
    }
    return failed;
  }
  bool replaced(size_t m) {
    return cluster->node(m).stats().snapshots_installed > 0 && cluster->node(m).store().damages().empty();
  }
  bool whole(size_t m) {
    return cluster->wait([&] { return replaced(m); }, 60 * kSecond);
  }

  std::function<void(Config&)> adjust;
  std::unique_ptr<TestCluster> cluster;
};

TEST_F(RepairTest, AFollowersDamagedFilesAreReplacedAndItsLogStays) {
  make(3);
  size_t m = (cluster->wait_for_leader() + 1) % 3;
  std::string file = rot(m);
  Index first = cluster->node(m).log().first_index();
  EXPECT_GT(unreadable(m), 0);
  ASSERT_EQ(cluster->node(m).store().damages().size(), 1u);
  EXPECT_EQ(cluster->node(m).store().damages()[0].file, file);
  ASSERT_TRUE(whole(m));
  EXPECT_EQ(unreadable(m), 0);
  EXPECT_EQ(cluster->node(m).log().first_index(), first) << "segments are replaced, not the log";
  ASSERT_TRUE(cluster->put(m, "after", "v").is_ok());
  // The repaired member also works after a restart.
  cluster->kill(m);
  ASSERT_TRUE(cluster->wait([&] { return !cluster->running(m); }));
  cluster->start(m);
  ASSERT_TRUE(cluster->wait([&] { return cluster->running(m) && cluster->node(m).published(); }));
  EXPECT_EQ(unreadable(m), 0);
  EXPECT_EQ(cluster->get_local(m, "after"), "v");
}

TEST_F(RepairTest, TheScrubberFindsDamageInUnreadData) {
  adjust = [](Config& c) { c.scrubber.interval = 5 * kSecond; };
  make(3);
  size_t m = cluster->wait_for_leader();
  rot(m);
  ASSERT_TRUE(whole(m));
  EXPECT_EQ(unreadable(m), 0);
}

TEST_F(RepairTest, ADeletedSegmentIsRepaired) {
  make(3);
  size_t m = cluster->wait_for_leader();
  cluster->in_turn(m, [&](Node& n) {
    const std::string name = storage::segment_file_name(n.store().pin_manifest().segments.at(0).number);
    ASSERT_EQ(cluster->io(m).disk->remove(cluster->data_dir(m) + "/" + name), Status());
  });
  EXPECT_TRUE(whole(m));
}

TEST_F(RepairTest, TheScrubberReadsEveryByteAtItsRate) {
  adjust = [](Config& c) { c.scrubber = {20 * kSecond, 100'000, 10'000}; };
  make(1);
  const storage::ScrubberStats& stats = cluster->node(0).scrubber().stats();
  const uint64_t all = cluster->node(0).store().stats().bytes;
  ASSERT_TRUE(cluster->wait([&] { return stats.bytes_remaining > 0; }));
  cluster->run_for(4 * kSecond);
  EXPECT_NEAR(stats.bytes_read, 400'000, 50'000);
  EXPECT_EQ(stats.bytes_read + stats.bytes_remaining, all);
  ASSERT_TRUE(cluster->wait([&] { return stats.passes == 1; }));
  EXPECT_EQ(stats.bytes_read, all);
  EXPECT_EQ(stats.bytes_remaining, 0u);
  EXPECT_TRUE(cluster->node(0).store().damages().empty());
}

TEST_F(RepairTest, TheScrubberSkipsFilesThatWereCleanedAway) {
  adjust = [](Config& c) { c.scrubber = {20 * kSecond, 10'000, 10'000}; };
  make(1);
  const storage::ScrubberStats& stats = cluster->node(0).scrubber().stats();
  ASSERT_TRUE(cluster->wait([&] { return stats.bytes_remaining > 0; }));
  for (int i = 0; i < kKeys; ++i) ASSERT_TRUE(cluster->put(0, key(i), "small").is_ok());
  cluster->in_turn(0, [](Node& n) {
    n.propose(mvcc::CompactRequest{n.keyspace().revision()},
              [&n](const Status&, const mvcc::ApplyResult*) { n.checkpointer().defragment(); });
  });
  ASSERT_TRUE(cluster->wait([&] { return stats.passes == 1; }));
  EXPECT_LT(stats.bytes_read, 400'000u);
  EXPECT_EQ(stats.bytes_remaining, 0u);
  EXPECT_TRUE(cluster->node(0).store().damages().empty());
}

// Covers each segment's header, blocks, table, key index and footer, and the lists of obsolete records.
TEST_F(RepairTest, TheScrubberFindsAFlippedBitInAnyByte) {
  std::set<char> kinds;
  for (uint64_t offset = 0, flipped = 1; flipped > 0; ++offset) {
    cluster = std::make_unique<TestCluster>(1, [](size_t, Config& c) { c.scrubber.interval = kSecond; });
    cluster->form();
    for (const char* name : {"a", "a", "b"}) ASSERT_TRUE(cluster->put(0, name, "v").is_ok());
    checkpoint(0);
    cluster->in_turn(
        0, [](Node& n) { n.propose(mvcc::CompactRequest{4}, [](const Status&, const mvcc::ApplyResult*) {}); });
    cluster->run_for(kSecond);
    checkpoint(0);
    io::sim::DiskImage& disk = cluster->world().disk(cluster->host(0));
    flipped = 0;
    for (const auto& [path, bytes] : disk.files()) {
      const std::string name = path.substr(cluster->data_dir(0).size() + 1);
      if (offset >= bytes || !(name.starts_with("seg-") || name.starts_with("dead-"))) continue;
      ASSERT_TRUE(disk.flip_bit(path, offset, 3).is_ok());
      kinds.insert(name[0]);
      ++flipped;
    }
    ASSERT_TRUE(cluster->wait([&] { return cluster->node(0).store().damages().size() == flipped; })) << offset;
  }
  EXPECT_EQ(kinds.size(), 2u);
}

TEST_F(RepairTest, ASnapshotKeepsItsRate) {
  adjust = [](Config& c) { c.snapshot_bytes_per_second = 100'000; };
  make(3);
  size_t m = (cluster->wait_for_leader() + 1) % 3;
  rot(m);
  EXPECT_GT(unreadable(m), 0);
  ASSERT_TRUE(whole(m));
  cluster->run_for(kSecond);
  const SnapshotStats& received = cluster->node(m).stats().snapshots_from.begin()->second;
  EXPECT_EQ(received.succeeded, 1u);
  EXPECT_NEAR(received.seconds.sum, 8.5, 0.6) << "800 KB, in simulated time";
}

TEST_F(RepairTest, ADamagedLeaderHandsLeadershipOver) {
  make(3);
  size_t m = cluster->wait_for_leader();
  rot(m);
  EXPECT_GT(unreadable(m), 0);
  ASSERT_TRUE(cluster->wait([&] { return !cluster->node(m).is_leader(); }));
  ASSERT_TRUE(whole(m));
  EXPECT_EQ(unreadable(m), 0);
}

// Under constant writes each snapshot arrives slightly outdated, until applying pauses for the difference.
TEST_F(RepairTest, UnderLoad) {
  make(3);
  size_t m = (cluster->wait_for_leader() + 1) % 3, other = (m + 1) % 3;
  rot(m);
  EXPECT_GT(unreadable(m), 0);
  bool stop = false;
  int written = 0, waiting = 0;
  std::function<void(Node&)> write = [&](Node& n) {
    while (!stop && waiting < 20) {
      mvcc::PutRequest put;
      std::string name = "load" + std::to_string(written++ % 100);
      put.key = name;
      put.value = "v";
      ++waiting;
      n.propose(put, [&](const Status& s, const mvcc::ApplyResult*) {
        EXPECT_TRUE(s.is_ok()) << s.to_string();
        --waiting;
      });
    }
  };
  for (int i = 0; i < 3000 && !replaced(m); ++i) {
    cluster->in_turn(other, write);
    cluster->run_for(10 * io::kMillisecond);
  }
  stop = true;
  EXPECT_TRUE(replaced(m));
  ASSERT_TRUE(cluster->wait([&] { return waiting == 0; }));
  EXPECT_EQ(unreadable(m), 0);
  ASSERT_TRUE(cluster->wait([&] { return cluster->node(m).applied() == cluster->node(other).applied(); }));
  EXPECT_EQ(cluster->node(m).state().hash(), cluster->node(other).state().hash());
}

// An entry that needs the damaged value waits for the repair, and then has the same outcome as on other members.
TEST_F(RepairTest, ApplyWaitsForWhatItNeeds) {
  make(3);
  size_t m = (cluster->wait_for_leader() + 1) % 3, other = (m + 1) % 3;
  rot(m);
  for (int i = 0; i < kKeys; ++i) {
    mvcc::PutRequest put;
    std::string name = key(i);
    put.key = name;
    put.ignore_value = true;
    bool done = false;
    cluster->in_turn(other, [&](Node& n) {
      n.propose(put, [&, i](const Status& s, const mvcc::ApplyResult*) {
        EXPECT_TRUE(s.is_ok()) << s.to_string();
        done = true;
      });
    });
    ASSERT_TRUE(cluster->wait([&] { return done; }));
  }
  ASSERT_TRUE(whole(m)) << cluster->fatal(m);
  ASSERT_TRUE(cluster->wait([&] { return cluster->node(m).applied() == cluster->node(other).applied(); }));
  EXPECT_EQ(cluster->node(m).state().hash(), cluster->node(other).state().hash());
  EXPECT_EQ(cluster->get_local(m, key(3)), cluster->get_local(other, key(3)));
}

// Members on an older release do not support repair requests, and are skipped.
TEST_F(RepairTest, AnOlderMemberIsSkipped) {
  make(3, 2);
  ASSERT_TRUE(cluster->make_leader(2));
  rot(0);
  EXPECT_GT(unreadable(0), 0);
  ASSERT_TRUE(whole(0));
  EXPECT_EQ(cluster->node(2).stats().snapshots_sent, 0u);
  EXPECT_EQ(cluster->node(1).stats().snapshots_sent, 1u);
}

// A single member keeps serving the readable data and reports the damage.
TEST_F(RepairTest, ASingleMemberKeepsServing) {
  make(1);
  std::string file = rot(0);
  EXPECT_GT(unreadable(0), 0);
  cluster->run_for(20 * kSecond);
  ASSERT_TRUE(cluster->running(0)) << cluster->fatal(0);
  ASSERT_EQ(cluster->node(0).store().damages().size(), 1u);
  EXPECT_EQ(cluster->node(0).store().damages()[0].file, file);
  EXPECT_LT(unreadable(0), kKeys);
  EXPECT_TRUE(cluster->put(0, "after", "v").is_ok());
}

// With two damaged members, the cluster keeps a leader and the third member repairs both.
TEST_F(RepairTest, TwoOfThree) {
  make(3);
  size_t m = cluster->wait_for_leader(), other = (m + 1) % 3;
  rot(m);
  rot(other);
  EXPECT_GT(unreadable(m), 0);
  EXPECT_GT(unreadable(other), 0);
  ASSERT_TRUE(whole(m));
  ASSERT_TRUE(whole(other));
  EXPECT_EQ(unreadable(m) + unreadable(other), 0);
}

// ---- exit during an install

// A second signal stops the member immediately. A worker that is building a snapshot's index then finishes after the
// member has been destroyed.
TEST_F(RepairTest, ExitDuringASnapshotInstall) {
  make(3);
  size_t m = (cluster->wait_for_leader() + 1) % 3;
  rot(m);
  EXPECT_GT(unreadable(m), 0);
  // Step through the jobs until the first one after the manifest switch.
  Index before = cluster->node(m).store().state().applied;
  ASSERT_TRUE(cluster->put(m, "one", "more").is_ok());
  for (int jobs = 0;
       jobs < 1000 && !(cluster->node(m).installing() && cluster->node(m).store().state().applied > before); ++jobs) {
    cluster->workers(m).let_go();
    cluster->workers(m).hold_next();
    ASSERT_TRUE(cluster->wait([&] { return cluster->workers(m).holding(); }));
  }
  ASSERT_TRUE(cluster->node(m).installing());
  cluster->kill(m);
  ASSERT_TRUE(cluster->wait([&] { return !cluster->running(m); }));
  cluster->start(m);
  ASSERT_TRUE(cluster->wait([&] { return cluster->running(m) && cluster->node(m).published(); }));
  EXPECT_EQ(unreadable(m), 0);
}

// ---- the alarm CORRUPT

bool raise_corrupt(TestCluster& cluster, size_t by, MemberId member) {
  bool done = false;
  cluster.in_turn(by, [&](Node& n) {
    n.alarm_changes().change(state::AlarmAction::kActivate, {member, state::AlarmType::kCorrupt},
                             [&done](const Status& s, const std::vector<state::Alarm>&) { done = s.is_ok(); });
  });
  return cluster.wait([&] { return done; });
}
bool fenced(TestCluster& cluster, size_t m) {
  const Node& n = cluster.node(m);
  return state::is_fenced(n.state().alarms(), n.members(), n.state().feature_level(), n.member_id());
}
bool stopped(TestCluster& cluster, size_t m) {
  const Node& n = cluster.node(m);
  return state::corrupt_cluster(n.state().alarms(), n.members(), n.state().feature_level());
}
bool all_know_fences(TestCluster& cluster) {
  return cluster.wait([&] {
    for (size_t m = 0; m < cluster.size(); ++m)
      if (cluster.node(m).state().feature_level() < state::kLevelIdentity) return false;
    return true;
  });
}

TEST(Fence, OnlyTheCorruptMemberStopsServingAndLeading) {
  TestCluster cluster(3);
  cluster.form();
  ASSERT_TRUE(all_know_fences(cluster));
  size_t m = cluster.wait_for_leader(), other = (m + 1) % 3;
  ASSERT_TRUE(raise_corrupt(cluster, other, cluster.node(m).member_id()));
  EXPECT_EQ(cluster.put(other, "k", "v"), Status()) << "a majority agrees";
  ASSERT_TRUE(cluster.wait([&] { return fenced(cluster, m) && !cluster.node(m).is_leader(); }));
  EXPECT_FALSE(fenced(cluster, other));
  EXPECT_FALSE(stopped(cluster, other));
  ASSERT_TRUE(cluster.put(other, "k", "later").is_ok());
  EXPECT_TRUE(cluster.wait([&] { return cluster.get_local(m, "k") == "later"; })) << "it continues applying";
  cluster.run_for(10 * kSecond);
  EXPECT_FALSE(cluster.node(m).is_leader());
  // With alarms for two of three members, no trusted majority remains.
  ASSERT_TRUE(raise_corrupt(cluster, other, cluster.node(other).member_id()));
  EXPECT_EQ(cluster.put((m + 2) % 3, "k", "v"), state::err_corrupt());
  for (size_t i = 0; i < 3; ++i) EXPECT_TRUE(cluster.wait([&] { return stopped(cluster, i); }));
}

// A member on an older release rejects every entry while the alarm is active, so all members must do the same.
TEST(Fence, BesideAnOlderMemberAllStop) {
  TestCluster cluster(3, [](size_t member, Config& c) {
    if (member == 2) c.feature_level = state::kLevelFirst;
  });
  cluster.form();
  cluster.run_for(5 * kSecond);
  ASSERT_TRUE(raise_corrupt(cluster, 0, cluster.node(1).member_id()));
  for (size_t m = 0; m < 3; ++m) {
    EXPECT_EQ(cluster.put(m, "k", "v"), state::err_corrupt());
    EXPECT_FALSE(fenced(cluster, m));
  }
  EXPECT_EQ(cluster.node(0).state().hash(), cluster.node(2).state().hash());
}

}  // namespace
}  // namespace fairlead::node
