// Tests State::apply() without a cluster.
#include "server/state/state.h"

#include <gtest/gtest.h>

#include <map>
#include <random>

#include "server/mvcc/test_util.h"

namespace fairlead::state {
namespace {

using mvcc::test::put;
constexpr MemberId kOne{1}, kTwo{2}, kThree{3};

// A State whose checkpoints go to memory.
class Copy {
 public:
  explicit Copy(size_t keys_max = SIZE_MAX, size_t cache_bytes = 1 << 20)
      : keys_max_(keys_max), disk_({cache_bytes, cache_bytes}) {
    MemberMap members;
    for (MemberId id : {kOne, kTwo, kThree}) members[id].id = id;
    load({.cluster = encode_cluster_config(configuration_of(members), members, {})});
  }

  const Effects& apply(const std::string& data) {
    entry_ = {Term(1), state.applied() + 1, raft::EntryType::kNormal, Bytes::copy(data)};
    mvcc::ColdRecords cold;
    for (;;) {
      const State::Progress progress = state.apply(entry_, cold, keys_max_, effects_);
      ++steps[progress];
      if (progress == State::Progress::kApplied) return effects_;
      EXPECT_LT(state.applied(), entry_.index);
      if (between_steps) between_steps();
      if (progress != State::Progress::kNeedsRecords) continue;
      if (effects_.drop_records) cold.clear();
      disk_.fetch(effects_.missing, cold);
      most_records = std::max(most_records, cold.size());
    }
  }

  void limit_responses(std::optional<mvcc::ResponseLimit> limit) {
    effects_.response_limit = [limit](const Envelope&) { return limit; };
  }

  void restart() {
    disk_.keyspace = std::move(state.keyspace());
    disk_.checkpoint();
    load(state.metadata());
  }

  State state;
  std::function<void()> between_steps;
  size_t most_records = 0;  // in memory at once
  std::map<State::Progress, int> steps;

 private:
  void load(const Metadata& metadata) {
    state = *State::load(std::make_unique<mvcc::Keyspace>(disk_.reload()), metadata);
  }

  size_t keys_max_;
  mvcc::test::Store disk_;
  raft::Entry entry_;
  Effects effects_;
};

std::string entry(uint64_t request, EntryKind kind, const std::string& payload, MemberId proposer = kOne) {
  std::string out;
  append_envelope(out, kind, proposer, request);
  return out + payload;
}

std::string command(uint64_t request, const mvcc::Command& what, const Caller& caller = {}, MemberId proposer = kOne) {
  std::string payload;
  const EntryKind kind = append_command_payload(payload, caller, what);
  return entry(request, kind, payload, proposer);
}

std::string memory_payload(uint64_t bytes) {
  std::string payload;
  put_fixed(payload, bytes);
  return payload;
}

std::string random_entry(std::mt19937& random, uint64_t request, const Caller& root) {
  using Kind = AuthChange::Kind;
  auto below = [&](int64_t n) { return static_cast<int64_t>(random() % n); };
  const std::string key = "k" + std::to_string(below(20));
  const Caller caller = below(4) == 0 ? Caller() : Caller::cluster();
  switch (below(16)) {
    case 0:
      return command(request, mvcc::test::del(key, "l"), caller);
    case 1:
      return command(request, mvcc::LeaseGrantRequest{1 + below(3), 60}, caller);
    case 2:
      return command(request, mvcc::LeaseRevokeRequest{1 + below(3)}, caller);
    case 3:
      return entry(request, kEntryAlarm,
                   encode_alarm({below(5) == 0 ? AlarmAction::kActivate : AlarmAction::kDeactivate,
                                 {kTwo, AlarmType::kNoSpace}}));
    case 4: {
      constexpr Kind kKinds[] = {Kind::kUserAdd, Kind::kUserGrant, Kind::kEnable, Kind::kDisable};
      return entry(request, kEntryAuth, auth_payload(root, {.kind = kKinds[below(4)], .name = "root", .role = "root"}));
    }
    case 5:
      return entry(request, kEntryAttributes, encode_member({.id = kOne, .name = key}));
    case 6:
      return entry(request, kEntryVersion, encode_version_change({.version = below(2) == 0 ? "3.6.0" : "3.7.0"}));
    case 7:
      return entry(request, kEntryFeatureLevel, encode_feature_level(below(2)));
    case 8:
      return entry(request, kEntryMemory, memory_payload(1000 + below(9)));
    case 9: {
      mvcc::Compare all = mvcc::test::compare_value(static_cast<mvcc::CompareResult>(below(4)), key, "value");
      all.range_end = "l";
      return command(request,
                     mvcc::test::txn({all}, {{mvcc::DeleteRangeRequest{key, "l", true}}},
                                     {{put(key, "other")}, {mvcc::test::get("k", "l", below(100))}}),
                     caller);
    }
    default: {
      mvcc::PutRequest write = put(key, "value", below(3) == 0 ? below(4) : 0);
      write.prev_kv = true;
      return command(request, write, caller);
    }
  }
}

TEST(State, DependsOnTheEntriesAlone) {
  for (unsigned seed = 1; seed <= 20; ++seed) {
    SCOPED_TRACE(seed);
    std::mt19937 random(seed);
    Copy plain, restless(1, 0), follower(1, 0);
    follower.limit_responses(std::nullopt);
    int repeated = 0;
    for (uint64_t n = 1; n <= 500; ++n) {
      const Caller root{"root", plain.state.auth().revision(), Caller::Kind::kSimpleToken};
      const std::string data = random_entry(random, random() % 10 == 0 ? 1 + random() % n : n, root);
      const Effects &a = plain.apply(data), &b = restless.apply(data);
      ASSERT_EQ(a.result.status, b.result.status);
      ASSERT_EQ(a.result.status, follower.apply(data).result.status);
      ASSERT_EQ(plain.state.hash(), follower.state.hash());
      ASSERT_EQ(a.repeated, b.repeated);
      ASSERT_EQ(a.change.index(), b.change.index());
      repeated += a.repeated;
      if (random() % 20 == 0) restless.restart();
      ASSERT_EQ(plain.state.hash(), restless.state.hash());
      ASSERT_EQ(plain.state.feature_level(), restless.state.feature_level());
      ASSERT_EQ(plain.state.cluster_version().version, restless.state.cluster_version().version);
    }
    EXPECT_GT(repeated, 0);
    EXPECT_GT(restless.steps[State::Progress::kNeedsRecords], 0);
    EXPECT_GT(restless.steps[State::Progress::kUnfinished], 0);
  }
}

// The keys k100 to k199, with values of 100 kB that are not in memory.
class ColdState : public testing::Test {
 protected:
  void SetUp() override {
    for (int i = 100; i < 200; ++i) run(put(keys_.emplace_back("k" + std::to_string(i)), value_));
    copy_.restart();
  }
  const mvcc::ApplyResult& run(const mvcc::Command& what) { return copy_.apply(command(++request_, what)).result; }

  const std::string value_ = std::string(100'000, 'v');
  std::vector<std::string> keys_;
  Copy copy_{7, 0};
  uint64_t request_ = 0;
};

TEST_F(ColdState, WithoutAWaitingClientNothingIsLoaded) {
  copy_.limit_responses(std::nullopt);
  EXPECT_TRUE(run(mvcc::test::txn({}, {{put("a", "1")}, {mvcc::test::get("k", "l")}})).status.is_ok());
  EXPECT_TRUE(run(mvcc::DeleteRangeRequest{"k", "l", true}).status.is_ok());
  EXPECT_EQ(copy_.state.keyspace().count("a", "z"), 1u);
  EXPECT_EQ(copy_.most_records, 0u);
}

TEST_F(ColdState, OnlyAResponseAboveTheLimitIsOmitted) {
  copy_.limit_responses(mvcc::ResponseLimit{1'000'000});
  mvcc::RangeRequest page = mvcc::test::get("k", "l");
  page.limit = 5;
  EXPECT_FALSE(
      run(mvcc::test::txn({}, {{mvcc::test::del("k100")}, {page}}, {{mvcc::test::get("k", "l")}})).response_omitted);
  EXPECT_TRUE(run(mvcc::test::txn({}, {{put("a", "1")}, {page}, {page}})).response_omitted);
  const int64_t before = copy_.state.keyspace().revision();
  EXPECT_TRUE(run(mvcc::DeleteRangeRequest{"k", "l", true}).response_omitted);
  EXPECT_TRUE(run(mvcc::test::txn({}, {{put("b", "1")}, {mvcc::test::get("k", "l", before)}})).response_omitted);
  EXPECT_EQ(copy_.state.keyspace().count("a", "z"), 2u);
  EXPECT_LT(copy_.most_records, 10u);
}

TEST_F(ColdState, AValueCompareOverARangeLoadsABatchAtATime) {
  mvcc::Compare all = mvcc::test::compare_value(mvcc::CompareResult::kEqual, "k", value_);
  auto holds_up_to = [&](std::string_view end) {
    all.range_end = end;
    return std::get<mvcc::TxnResult>(run(mvcc::test::txn({all}, {{put("a", "1")}})).reply).succeeded;
  };
  EXPECT_TRUE(holds_up_to("l"));
  run(put("k190", "other"));
  EXPECT_FALSE(holds_up_to("l"));
  EXPECT_TRUE(holds_up_to("k190"));
  EXPECT_FALSE(holds_up_to("k0")) << "a range without keys";
  EXPECT_LT(copy_.most_records, 25u);
}

TEST_F(ColdState, TheSmallestVoterLimitsWhatIgnoreValueRewrites) {
  mvcc::TxnRequest touch;
  for (const std::string& key : keys_) touch.success.push_back({mvcc::PutRequest{.key = key, .ignore_value = true}});
  EXPECT_TRUE(run(touch).status.is_ok()) << "as in earlier releases, while no member has published its memory";
  copy_.apply(entry(1, kEntryMemory, memory_payload(256 << 20), kThree));
  copy_.restart();
  EXPECT_EQ(run(touch).status.code(), Code::kInvalidArgument);
  copy_.apply(entry(++request_, kEntryMembers, encode_change({.kind = ChangeKind::kRemove, .id = kThree})));
  EXPECT_TRUE(run(touch).status.is_ok());
}

TEST_F(ColdState, CompactionReturnsTheMemoryOfRevisions) {
  for (int round = 0; round < 300; ++round)
    for (const std::string& key : keys_) run(put(key, ""));
  mvcc::Keyspace& keyspace = copy_.state.keyspace();
  const uint64_t before = keyspace.stats().bytes_history;
  EXPECT_LT(before, 30'000u * 20);
  run(mvcc::CompactRequest{keyspace.revision()});
  while (keyspace.compact_slice(1000)) continue;
  EXPECT_LT(keyspace.stats().bytes_history, before / 5);
}

TEST(State, ARefusedCommandHasNoEffectAndIsNotAppliedLater) {
  Copy copy;
  const Alarm alarm{kTwo, AlarmType::kNoSpace};
  EXPECT_EQ(copy.apply(command(1, put("a", "1"))).result.events.size(), 1u);
  copy.apply(entry(2, kEntryAlarm, encode_alarm({AlarmAction::kActivate, alarm})));
  const Effects& refused = copy.apply(command(3, put("a", "2")));
  EXPECT_EQ(refused.result.status, err_no_space());
  EXPECT_TRUE(refused.result.events.empty());
  EXPECT_TRUE(std::holds_alternative<std::monostate>(refused.change));
  EXPECT_TRUE(copy.apply(entry(4, kEntryAlarm, encode_alarm({AlarmAction::kDeactivate, alarm}))).result.status.is_ok());
  EXPECT_TRUE(copy.apply(command(3, put("a", "2"))).repeated);
  EXPECT_EQ(copy.state.keyspace().revision(), 2);
  EXPECT_EQ(copy.state.applied(), Index(5));
}

TEST(State, ProposalsOfARemovedMemberAreLeftOut) {
  Copy copy;
  EXPECT_FALSE(copy.apply(command(1, put("a", "1"), {}, kThree)).repeated);
  copy.apply(entry(1, kEntryMembers, encode_change({.kind = ChangeKind::kRemove, .id = kThree})));
  EXPECT_EQ(copy.state.configuration().voters, (std::vector{kOne, kTwo}));
  EXPECT_TRUE(copy.apply(command(2, put("a", "2"), {}, kThree)).repeated);
}

TEST(State, TheFeatureLevelOnlyRisesAndKeepsOlderProgramsOut) {
  Copy copy;
  copy.apply(entry(1, kEntryFeatureLevel, encode_feature_level(2)));
  copy.apply(entry(2, kEntryFeatureLevel, encode_feature_level(1)));
  EXPECT_EQ(copy.state.feature_level(), 2u);
  EXPECT_TRUE(copy.state.check_feature_level(2, "data").is_ok());
  EXPECT_EQ(copy.state.check_feature_level(1, "data").code(), Code::kFailedPrecondition);
  EXPECT_FALSE(decode_feature_level("abc"));
}

struct Standby : ::testing::Test {
  void SetUp() override {
    const RoleChange follow{.action = RoleChange::Action::kFollow, .id = 7, .timelines = {{1}}};
    ASSERT_EQ(copy.apply(entry(++request, kEntryRole, encode_role_change(follow))).result.status, Status());
  }
  Status send(std::string_view bytes, bool more = false) {
    const BatchEntry part{7, copy.state.replication().standby.sequence, more, 0, 0, bytes};
    return copy.apply(entry(++request, kEntryBatch, encode_batch_entry(part))).result.status;
  }
  static std::string record(mvcc::Position position, std::string_view key, int64_t lease = 0) {
    std::string out;
    mvcc::append_key_record(out, {position, 0, position.main, 1, lease, key, "value"});
    return out;
  }
  Copy copy{1};
  uint64_t request = 0;
};

TEST_F(Standby, ReadersSeeWholeRevisionsOfABatch) {
  std::vector<uint64_t> counts;
  copy.between_steps = [&] { counts.push_back(copy.state.keyspace().count("a", "z")); };
  const std::string records = record({2, 0}, "a") + record({2, 1}, "b") + record({5, 0}, "c");
  EXPECT_EQ(send(encode_batch({.revision = 9, .records = records})), Status());
  EXPECT_EQ(counts, (std::vector<uint64_t>{0, 2, 3}));
  EXPECT_EQ(copy.state.keyspace().revision(), 9);
}

TEST_F(Standby, FragmentsSurviveARestart) {
  const std::string batch = encode_batch({.revision = 2, .records = record({2, 0}, "a", 42)});
  EXPECT_EQ(send(batch.substr(0, 25), true), Status());
  copy.restart();
  EXPECT_EQ(copy.state.keyspace().revision(), 1);
  EXPECT_EQ(send(batch.substr(25)), Status());
  EXPECT_EQ(copy.state.keyspace().leases().at(0).ttl, mvcc::kUnknownLeaseTtl);
}

TEST_F(Standby, AFullCopyOfTheMetadataRemovesLeasesThatOnlyItsRecordsName) {
  const std::string records = record({2, 0}, "a", 42) + record({3, 0}, "a");
  EXPECT_EQ(send(encode_batch({.revision = 3, .replaced_kinds = kAllMetadataKinds, .records = records})), Status());
  EXPECT_TRUE(copy.state.keyspace().leases().empty());
}

TEST_F(Standby, AnInvalidBatchChangesNothing) {
  const std::string good = record({2, 0}, "a");
  std::vector<std::string> batches = {"", encode_batch({.revision = 0}), encode_batch({.compact_revision = 2})};
  for (const std::string& bad : {good, record({3, 0}, "b"), record({2, 1}, ""), good.substr(1)})
    batches.push_back(encode_batch({.revision = 2, .records = good + bad}));
  using Kind = mvcc::SideKind;
  for (const Kind kind : {Kind::kAlarm, Kind::kLease, Kind::kAuth, Kind::kUser, Kind::kV2Node, Kind::kV2Event}) {
    std::string metadata;
    append_metadata(metadata, kind, "/1/no/parent", v2::encode_node({.created_index = 1, .modified_index = 1}));
    batches.push_back(encode_batch({.revision = 2, .records = good, .metadata = metadata}));
  }
  const uint64_t before = copy.state.keyspace().state_hash();
  for (const std::string& batch : batches) EXPECT_EQ(send(batch).code(), Code::kInvalidArgument);
  EXPECT_EQ(copy.state.keyspace().state_hash(), before);
}

}  // namespace

}  // namespace fairlead::state
