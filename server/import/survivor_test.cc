// Checks that the snapshot of a stopped member has the acknowledged writes, and that its files do not change.
// e2e/interop/backups/survivor_test.py does the same with real processes.
#include "server/import/survivor.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <optional>

#include "server/bolt/etcd.h"
#include "server/import/import.h"
#include "server/node/cluster_for_test.h"
#include "server/storage/segment_format.h"

namespace fairlead::import {
namespace {

constexpr const char* kFile = "/vol/saved.db";
constexpr size_t kHashBytes = 32;

struct Saved {
  Status status;
  int64_t revision = 0;
  std::string bytes;
};

class SurvivorTest : public ::testing::Test {
 protected:
  // Saves a snapshot on the host of a stopped member.
  Saved save(size_t member, const std::string& log_dir = {}) {
    Saved out;
    bool over = false;
    std::unique_ptr<Survivor> survivor;
    io::World world = cluster.world().start_process(cluster.host(member));
    cluster.world().post(cluster.host(member), [&] {
      Result<std::unique_ptr<Survivor>> opened = Survivor::open(world, cluster.data_dir(member), log_dir);
      out.status = opened.status();
      over = !opened.is_ok();
      if (over) return;
      survivor = *std::move(opened);
      survivor->replay([&](const Status& status) {
        out.status = status;
        over = true;
      });
    });
    EXPECT_TRUE(cluster.wait([&] { return over; }));
    if (survivor && out.status.is_ok()) {
      auto file = world.disk->open(kFile, io::OpenMode::kCreate);
      EXPECT_TRUE(file.is_ok());
      out.status = survivor->write(**file);
      out.revision = survivor->revision();
      Result<uint64_t> size = (*file)->size();
      out.bytes.resize(*size);
      EXPECT_TRUE((*file)->read_at(0, out.bytes).is_ok());
      EXPECT_TRUE(world.disk->remove(kFile).is_ok());
    }
    survivor.reset();
    cluster.kill(member);
    return out;
  }

  std::map<std::string, std::string> files(size_t member) {
    std::map<std::string, std::string> out;
    io::World world = cluster.world().start_process(cluster.host(member));
    for (const std::string& dir : {cluster.data_dir(member), cluster.data_dir(member) + "/log"}) {
      const std::vector<std::string> names = *world.disk->list(dir);
      for (const std::string& name : names) {
        if (name == "log") continue;  // a directory
        auto file = world.disk->open(dir + "/" + name, io::OpenMode::kRead);
        std::string& content = out[dir + "/" + name];
        content.resize(*(*file)->size());
        EXPECT_TRUE((*file)->read_at(0, content).is_ok());
      }
    }
    cluster.kill(member);
    return out;
  }

  static std::unique_ptr<bolt::Reader> reader_of(const Saved& saved) {
    EXPECT_TRUE(saved.status.is_ok()) << saved.status.to_string();
    EXPECT_EQ(saved.bytes.size() % 512, kHashBytes);
    const std::string_view database = std::string_view(saved.bytes).substr(0, saved.bytes.size() - kHashBytes);
    const storage::Sha256 hash = storage::sha256(database);
    EXPECT_EQ(saved.bytes.substr(database.size()),
              std::string_view(reinterpret_cast<const char*>(hash.data()), hash.size()));
    auto reader = bolt::Reader::open(bolt::memory_source(database));
    EXPECT_TRUE(reader.is_ok()) << reader.status().to_string();
    return *std::move(reader);
  }
  static std::map<std::string, std::string> keys_of(const Saved& saved) {
    std::map<std::string, std::string> out;
    EXPECT_TRUE(reader_of(saved)
                    ->for_each(bolt::kKeyBucket,
                               [&](std::string_view, std::string_view value) -> Status {
                                 if (auto kv = bolt::parse_key_value(value))
                                   out[std::string(kv->key)] = std::string(kv->value);
                                 return {};
                               })
                    .is_ok());
    return out;
  }

  void end_all() {
    for (size_t m = 0; m < cluster.size(); ++m) cluster.kill(m);
  }

  node::TestCluster cluster{3};
};

TEST_F(SurvivorTest, HasWhatWasAcknowledgedAndIsNotKnownToBeCommitted) {
  cluster.form();
  ASSERT_TRUE(cluster.make_leader(1));
  ASSERT_TRUE(cluster.put(1, "old", "1").is_ok());
  cluster.in_turn(0, [](node::Node& n) { n.checkpointer().request(); });
  cluster.run_for(10 * io::kSecond);
  const Index checkpoint = cluster.node(0).store().state().applied;
  ASSERT_GT(checkpoint.value, 0u);
  cluster.kill(2);
  // From now on, member 0 receives entries but not their commit index.
  const Index known = cluster.node(0).applied();
  cluster.disturb(0, [known](raft::Message message, const peer::MessageTap::Deliver& deliver) {
    if (auto* append = std::get_if<raft::Append>(&message.body)) append->commit = std::min(append->commit, known);
    if (auto* heartbeat = std::get_if<raft::Heartbeat>(&message.body))
      heartbeat->commit = std::min(heartbeat->commit, known);
    deliver(std::move(message));
  });
  for (int i = 0; i < 20; ++i) ASSERT_TRUE(cluster.put(1, "k" + std::to_string(i), "v").is_ok());
  const int64_t revision = cluster.node(1).keyspace().revision();
  ASSERT_EQ(cluster.node(0).applied(), known);
  ASSERT_EQ(cluster.node(0).store().state().applied, checkpoint);
  end_all();

  const auto before = files(0);
  const Saved first = save(0);
  const auto keys = keys_of(first);
  EXPECT_EQ(keys.size(), 21u);
  for (int i = 0; i < 20; ++i) EXPECT_TRUE(keys.contains("k" + std::to_string(i))) << i;
  EXPECT_EQ(first.revision, revision);

  // Saving leaves the directory unchanged, so it is repeatable.
  auto after = files(0);
  EXPECT_EQ(before, after);
  EXPECT_EQ(save(0).bytes, first.bytes);
  auto state = bolt::read_state(*reader_of(first));
  ASSERT_TRUE(state.is_ok());
  EXPECT_EQ(state->members.size(), 3u);  // as in the snapshot of a running member
  EXPECT_TRUE(state->removed.empty());
}

// Leases must not expire during the replay, or their keys would be lost.
TEST_F(SurvivorTest, LeasesDoNotRunOut) {
  cluster.form();
  bool granted = false;
  cluster.in_turn(0, [&](node::Node& n) {
    n.lessor().grant(7, 2, [&](const Status& status, const mvcc::ApplyResult*) {
      mvcc::PutRequest put;
      put.key = "leased";
      put.value = "v";
      put.lease = 7;
      n.propose(put, [&](const Status& s, const mvcc::ApplyResult*) { granted = status.is_ok() && s.is_ok(); });
    });
  });
  ASSERT_TRUE(cluster.wait([&] { return granted; }));
  end_all();
  cluster.run_for(60 * io::kSecond);
  const Saved saved = save(0);
  EXPECT_TRUE(keys_of(saved).contains("leased"));
  auto state = bolt::read_state(*reader_of(saved));
  ASSERT_TRUE(state.is_ok());
  EXPECT_EQ(state->leases.size(), 1u);
}

TEST_F(SurvivorTest, SavesARemovedMember) {
  cluster.form();
  ASSERT_TRUE(cluster.put(0, "k", "v").is_ok());
  bool removed = false;
  state::MemberChange change;
  change.kind = state::MemberChange::Kind::kRemove;
  change.id = cluster.node(2).member_id();
  cluster.run_for(10 * io::kSecond);
  cluster.in_turn(0, [&](node::Node& n) {
    n.membership().change(change, 0,
                          [&](const Status& status, const state::MemberChange*) { removed = status.is_ok(); });
  });
  ASSERT_TRUE(cluster.wait([&] { return removed && !cluster.running(2); }));
  end_all();
  for (size_t m : {0, 2}) EXPECT_EQ(keys_of(save(m)).size(), 1u) << m;
}

TEST_F(SurvivorTest, ReportsCorruptionAndNothingElse) {
  cluster.form();
  ASSERT_TRUE(cluster.put(0, "k", std::string(100'000, 'x')).is_ok());
  cluster.in_turn(0, [](node::Node& n) { n.checkpointer().request(); });
  cluster.run_for(10 * io::kSecond);
  end_all();
  const auto before = files(0);
  auto segment = std::find_if(before.begin(), before.end(), [](const auto& f) {
    return f.second.size() > 100'000 && f.first.find("/seg-") != std::string::npos;
  });
  ASSERT_NE(segment, before.end());
  io::World world = cluster.world().start_process(cluster.host(0));
  ASSERT_TRUE((*world.disk->open(segment->first, io::OpenMode::kReadWrite))->write_at(50'000, "rot").is_ok());
  cluster.kill(0);
  const Saved saved = save(0);
  EXPECT_EQ(saved.status.code(), Code::kDataLoss);
  EXPECT_NE(saved.status.message().find(segment->first), std::string::npos) << saved.status.message();
}

TEST_F(SurvivorTest, ReportsAMemberWithoutData) {
  cluster.form();
  node::Config config;
  config.data_dir = "/vol/joined";
  config.name = "m4";
  config.initial_cluster_new = false;
  config.join = node::Config::Join{cluster.node(0).cluster_id(), MemberId{0x44}, cluster.node(0).members()};
  config.join->members[MemberId{0x44}].id = MemberId{0x44};
  end_all();
  io::World world = cluster.world().start_process(cluster.host(0));
  ASSERT_TRUE(node::Node::open(world, config).is_ok());
  Status status;
  auto survivor = Survivor::open(world, config.data_dir);
  ASSERT_TRUE(survivor.is_ok()) << survivor.status().to_string();
  cluster.world().post(cluster.host(0), [&] { (*survivor)->replay([&](const Status& s) { status = s; }); });
  ASSERT_TRUE(cluster.wait([&] { return !status.is_ok(); }));
  EXPECT_NE(status.message().find("does not contain any cluster data yet"), std::string::npos) << status.message();
  *survivor = nullptr;

  const std::string data = cluster.data_dir(0);
  auto refused = [&](const std::string& dir, const std::string& wal_dir = {}) {
    return std::string(Survivor::open(world, dir, wal_dir).status().message());
  };
  EXPECT_NE(refused(data + "/log").find("--wal-dir"), std::string::npos);
  EXPECT_NE(refused("/vol").find("not a member's data directory"), std::string::npos) << refused("/vol");
  EXPECT_NE(refused(data, data).find("--wal-dir"), std::string::npos);
  EXPECT_NE(refused(data, "/vol/elsewhere").find("--wal-dir"), std::string::npos) << refused(data, "/vol/elsewhere");
  ASSERT_TRUE(world.disk->make_dirs("/vol/empty").is_ok());
  EXPECT_NE(refused("/vol/empty").find("is empty"), std::string::npos) << refused("/vol/empty");
  cluster.kill(0);
}

}  // namespace
}  // namespace fairlead::import
