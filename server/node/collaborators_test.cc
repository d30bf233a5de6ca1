// Tests the node's components without a Node, on a Replica whose peers never connect, so that requests stay pending.

#include <gtest/gtest.h>

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/codec.h"
#include "base/lifetime.h"
#include "server/io/sim/world.h"
#include "server/node/lessor.h"
#include "server/node/snapshot_install.h"
#include "server/node/version_monitor.h"

namespace fairlead::node {
namespace {

class Alone : public ::testing::Test {
 protected:
  std::unique_ptr<Replica> open() {
    const io::sim::HostId host = world.add_host("10.0.0.1");
    world.disk(host).make_durable_dir("/vol");
    Config config;
    config.data_dir = "/vol/data";
    config.quota_bytes = 10'000;
    config.initial_cluster = {{config.name, {"http://10.0.0.1:2380"}}, {"b", {"http://10.0.0.2:2380"}}};
    auto opened = std::make_unique<Replica>(world.start_process(host), config);
    opened->restore_raft(*opened->recover(), Bytes());
    return opened;
  }
  void after(io::Nanos delay, std::function<void()> action = [] {}) {
    replica->after(delay, std::move(action));
    world.run_for(delay + io::kMillisecond);
  }
  auto record() {
    return [this](const Status& status, const auto&...) { answers.push_back(status); };
  }
  void commit(const raft::Entry& entry) { applier.on_committed(raft::Entries(std::vector{entry})); }
  static raft::Entry entry_of(uint64_t index, state::EntryKind kind, const std::string& payload) {
    std::string data;
    state::append_envelope(data, kind, MemberId(7), index);
    return {Term(1), Index(index), raft::EntryType::kNormal, Bytes::take(data + payload)};
  }

  io::sim::SimWorld world{1};
  std::unique_ptr<Replica> replica = open();
  Proposals proposals{*replica};
  ServingGate gate{*replica};
  EtcdImport etcd_import{*replica};
  ReadBarrier barrier{*replica, gate};
  PeerCalls peer_calls{*replica};
  Roster roster{*replica};
  Applier applier{*replica, {}};
  Checkpointer checkpointer{*replica, applier, {}};
  AlarmChanges alarms{*replica, proposals, barrier};
  MemoryMonitor memory{*replica, proposals};
  SpaceMonitor space{*replica, gate, proposals, alarms, checkpointer, memory};
  std::vector<Status> answers;
};

TEST_F(Alone, ProposalsAreBoundedAndTimeOut) {
  for (size_t i = 0; i <= kProposalsMax; ++i) proposals.probe_write(record());
  EXPECT_TRUE(answers.empty()) << "never inside the call";
  after(0, [&] { proposals.submit(); });
  EXPECT_EQ(answers, std::vector{err_too_many_requests()});
  after(replica->config.request_timeout(), [&] { proposals.tick(); });
  EXPECT_EQ(answers.size(), kProposalsMax + 1);
  EXPECT_EQ(answers.back(), err_timeout());
  EXPECT_EQ(proposals.pending(), 0u);
}

TEST_F(Alone, ALeadersProposalIsNotForwarded) {
  proposals.propose_entry(state::kEntryProbe, {}, OnFollower::kFail, record());
  proposals.propose_entry(state::kEntryProbe, {}, OnFollower::kForward, record());
  proposals.submit();
  EXPECT_EQ(answers, std::vector{err_leader_changed()});
  EXPECT_EQ(proposals.pending(), 1u);
}

TEST_F(Alone, OnlyTheOwnEntryAnswersAProposal) {
  state::Effects effects;
  effects.envelope = {state::kEntryProbe, MemberId(7), proposals.next_request_id() + 1};
  proposals.probe_write(record());
  proposals.on_applied(effects, 0);
  EXPECT_TRUE(answers.empty());
  effects.envelope.proposer = replica->id();
  proposals.on_applied(effects, 0);
  proposals.on_applied(effects, 0);
  EXPECT_EQ(answers, std::vector{Status()});
}

TEST_F(Alone, ReadsAreBoundedAndWaitForTheirIndex) {
  for (size_t i = 0; i <= kReadsMax; ++i) barrier.wait(record());
  after(0, [&] { barrier.submit(); });
  barrier.on_read_index({.read_id = ReadId(UINT64_MAX), .index = Index(1)});
  barrier.release();
  EXPECT_EQ(answers, std::vector{err_too_many_requests()});
  after(replica->config.request_timeout(), [&] { barrier.tick(); });
  EXPECT_EQ(answers.size(), kReadsMax + 1);
  EXPECT_EQ(answers.back(), err_timeout());
}

TEST_F(Alone, PeerCallsGoToTheirHandlerAndNoneToNoLeader) {
  std::vector<std::string> seen;
  peer_calls.set_handler(kCallHashKv, [&](const PeerCall& call, std::string_view payload) {
    seen.push_back(std::to_string(call.id) + std::string(payload));
  });
  for (int kind = 0; kind < 256; ++kind) {
    std::string frame(1, static_cast<char>(kind));
    peer_calls.on_frame(MemberId(7), frame);
    put_fixed<uint64_t>(frame, 42);
    peer_calls.on_frame(MemberId(7), frame + "x");
  }
  EXPECT_EQ(seen, std::vector<std::string>{"42x"});
  peer_calls.call_leader(kCallKeepAlive, {}, record());
  after(0);
  EXPECT_EQ(answers, std::vector{err_no_leader()});
}

TEST_F(Alone, AKeepAliveWaitsForALeaderUntilItsDeadline) {
  Lessor lessor(*replica, gate, etcd_import, proposals, barrier, peer_calls, space);
  lessor.keep_alive(1, record());
  after(replica->config.request_timeout() - io::kSecond);
  EXPECT_TRUE(answers.empty());
  after(2 * io::kSecond);
  EXPECT_EQ(answers, std::vector{err_no_leader()});
}

TEST_F(Alone, WritesOverTheQuotaShareOneAlarm) {
  const std::string value(10'000, 'x');
  for (int i = 0; i < 3; ++i) space.admit(state::Caller(), mvcc::PutRequest{"k", value}, record(), {});
  after(0);
  EXPECT_EQ(proposals.pending(), 1u);
  EXPECT_TRUE(answers.empty()) << "not before the alarm is on";
  proposals.fail_all(err_timeout());
  EXPECT_EQ(answers, std::vector(3, state::err_no_space()));
}

TEST_F(Alone, AnAppendedMemberCountsUntilItsEntryIsTruncated) {
  roster.on_appended(
      entry_of(5, state::kEntryMembers, state::encode_change({.id = MemberId(9), .peer_urls = {"http://c:2380"}})));
  roster.on_truncated(Index(6));
  EXPECT_TRUE(roster.members_to_come().contains(MemberId(9)));
  roster.on_truncated(Index(5));
  EXPECT_EQ(roster.members_to_come(), replica->state().members());
}

TEST_F(Alone, AnAppendedFeatureLevelIsRequiredBeforeItIsApplied) {
  VersionMonitor versions(*replica, proposals, roster, checkpointer);
  versions.on_appended(entry_of(1, state::kEntryFeatureLevel, state::encode_feature_level(1)));
  versions.on_appended(entry_of(2, state::kEntryFeatureLevel, state::encode_feature_level(0)));
  EXPECT_EQ(versions.required_level(), 1u);
  EXPECT_EQ(replica->state().feature_level(), 0u);
}

TEST_F(Alone, AnInstallPausesApplyingAndBoundsTheWaitsForPins) {
  SnapshotInstall install(*replica, etcd_import, applier, {});
  commit(entry_of(1, state::kEntryProbe, {}));
  install.set_paused(true);
  EXPECT_FALSE(applier.has_work());
  for (size_t i = 0; i <= kPinWaitsMax; ++i)
    checkpointer.pin_applied([&](const Result<storage::PinnedState>& pinned) { answers.push_back(pinned.status()); });
  after(0);
  EXPECT_EQ(answers, std::vector{err_too_many_requests()});
  install.set_paused(false);
  EXPECT_TRUE(applier.has_work());
  after(0, [&] { checkpointer.serve_pins(); });
  EXPECT_EQ(answers.size(), kPinWaitsMax + 1);
  EXPECT_EQ(answers.back(), Status());
}

TEST_F(Alone, AnEntryWaitsForWatchersForAHeartbeatIntervalAtMost) {
  Applier behind(*replica,
                 {.on_applied = [](const state::Effects&, io::Nanos) {}, .backlog_full = [] { return true; }});
  raft::Append append;
  append.entries = raft::Entries(std::vector{entry_of(1, state::kEntryProbe, {})});
  append.commit = Index(1);
  const std::vector<MemberId>& voters = replica->state().configuration().voters;
  replica->raft->step({voters[voters[0] == replica->id()], replica->id(), Term(1), append});
  after(0, [&] {
    while (replica->raft->has_ready()) {
      raft::Ready ready = replica->raft->ready();
      if (ready.write_seq) replica->raft->log_durable(ready.write_seq);
      for (raft::Entries& run : ready.committed) behind.on_committed(std::move(run));
    }
  });
  after(replica->config.heartbeat_interval / 2, [&] { behind.apply_committed(); });
  EXPECT_EQ(replica->state().applied(), Index(0));
  after(replica->config.heartbeat_interval / 2, [&] { behind.apply_committed(); });
  EXPECT_EQ(replica->state().applied(), Index(1));
}

TEST(Lifetime, DropsCallbacksAfterDestructionOrCancel) {
  int sum = 0;
  auto add = [&](int n) { sum += n; };
  std::function<void(int)> second;
  {
    Lifetime lifetime;
    auto first = lifetime.guard(add);
    first(1);
    lifetime.cancel_callbacks();
    second = lifetime.guard(add);
    first(10);
    second(100);
  }
  second(1000);
  EXPECT_EQ(sum, 101);
}

}  // namespace

}  // namespace fairlead::node
