#include "server/state/replacement.h"

#include <gtest/gtest.h>

#include <set>
#include <string>

namespace fairlead::state {
namespace {

std::string url(uint64_t host) { return "http://h" + std::to_string(host) + ":1"; }

// Members 1 to 3; 1 leads. The successor is 4.
struct ReplacementTest : ::testing::Test {
  ReplacementTest() {
    for (uint64_t id = 1; id <= 3; ++id)
      members[MemberId(id)] = {.id = MemberId(id), .peer_urls = {url(id)}, .store = StoreId(id)};
  }
  static MemberChange request(uint64_t replaced, uint64_t host = 4) {
    return {.id = MemberId(4), .peer_urls = {url(host)}, .is_learner = true, .replaces = MemberId(replaced)};
  }
  Status begin(const MemberChange& change) {
    const Connections connections{leader, is_up, is_up};
    RETURN_IF_ERROR(check_replacement(members, log, change, connections));
    RETURN_IF_ERROR(check_quorum_kept(members, change, connections));
    RETURN_IF_ERROR(check_change(members, removed, change, 1));
    apply(*decode_change(encode_change(change)));
    return {};
  }
  // Applies the change with a round trip through the manifest encoding, as in a restart.
  void apply(const MemberChange& change) {
    apply_change({members, removed, log}, change);
    log = decode_cluster_config(encode_cluster_config(configuration_of(members), members, removed, log))->changes;
  }
  void start_successor() {
    members.at(MemberId(4)).store = StoreId(4);
    up.insert(4);
  }
  std::string run() {
    std::string steps;
    while (log.replacement) {
      const ReplacementStep step = next_step(members, *log.replacement, {leader, is_up, is_up});
      if (step.kind == ReplacementStep::Kind::kWait) return steps + "wait";
      if (step.kind == ReplacementStep::Kind::kTransferLeader) {
        steps += "transfer, ";
        leader = MemberId(4);
        continue;
      }
      steps += (step.change.kind == ChangeKind::kRemove ? "remove " : "promote ") +
               std::to_string(step.change.id.value) + ", ";
      apply(step.change);
    }
    return steps + "done";
  }

  MemberMap members;
  std::vector<MemberId> removed;
  ChangeLog log;
  MemberId leader{1};
  std::set<uint64_t> up{1, 2, 3};
  std::function<bool(MemberId)> is_up = [this](MemberId id) { return up.contains(id.value); };
};

TEST_F(ReplacementTest, ARunningMemberLeavesLast) {
  ASSERT_EQ(begin(request(3)), Status());
  EXPECT_EQ(run(), "wait");
  start_successor();
  EXPECT_EQ(run(), "promote 4, remove 3, done");
}

TEST_F(ReplacementTest, TheLeaderTransfersLeadershipFirst) {
  ASSERT_EQ(begin(request(1)), Status());
  start_successor();
  EXPECT_EQ(run(), "promote 4, transfer, remove 1, done");
}

TEST_F(ReplacementTest, AMemberThatIsDownLeavesBeforeThePromotion) {
  up.erase(3);
  ASSERT_EQ(begin(request(3)), Status());
  EXPECT_EQ(run(), "wait") << "it may come back, and its successor may never start";
  start_successor();
  EXPECT_EQ(run(), "remove 3, promote 4, done");
}

TEST_F(ReplacementTest, TheSameUrlNeedsTheOldMemberStopped) {
  EXPECT_EQ(begin(request(3, 3)).code(), Code::kFailedPrecondition);
  EXPECT_EQ(begin(request(1, 1)).code(), Code::kFailedPrecondition);
  up.erase(3);
  ASSERT_EQ(begin(request(3, 3)), Status());
  EXPECT_EQ(removed, std::vector{MemberId(3)});
  start_successor();
  EXPECT_EQ(run(), "promote 4, done");
}

TEST_F(ReplacementTest, NoRemovalWhileTheSuccessorOrTheQuorumIsDown) {
  apply(request(0));
  start_successor();
  ASSERT_EQ(begin({.kind = ChangeKind::kPromote, .id = MemberId(4), .replaces = MemberId(1)}), Status());
  up = {1, 2, 3};
  EXPECT_EQ(run(), "wait");
  up = {1, 4};
  EXPECT_EQ(run(), "wait");
  up = {1, 2, 4};
  EXPECT_EQ(run(), "transfer, remove 1, done");
}

TEST_F(ReplacementTest, RemovingTheSuccessorCancelsItAndItsStepInFlight) {
  up.erase(3);
  ASSERT_EQ(begin(request(3)), Status());
  start_successor();
  const MemberChange late = next_step(members, *log.replacement, {leader, is_up, is_up}).change;
  apply({.kind = ChangeKind::kRemove, .id = MemberId(4)});
  EXPECT_FALSE(log.replacement);
  EXPECT_FALSE(check_guards(members, log, late).is_ok());
  EXPECT_FALSE(find_successor(members, removed, log, request(3)));
}

TEST_F(ReplacementTest, ForceNewClusterEndsIt) {
  ASSERT_EQ(begin(request(3)), Status());
  apply({.kind = ChangeKind::kAlone, .id = MemberId(3)});
  EXPECT_FALSE(log.replacement);
}

TEST_F(ReplacementTest, ARepeatedRequestFindsItsSuccessor) {
  EXPECT_FALSE(find_successor(members, removed, log, request(3, 3)));
  ASSERT_EQ(begin(request(3)), Status());
  EXPECT_EQ(find_successor(members, removed, log, request(3)), MemberId(4));
  EXPECT_FALSE(find_successor(members, removed, log, request(2)));
  start_successor();
  run();
  EXPECT_EQ(find_successor(members, removed, log, request(3)), MemberId(4));
}

TEST_F(ReplacementTest, BadRequestsAreRefused) {
  EXPECT_EQ(begin(request(9)), err_member_not_found());
  EXPECT_EQ(begin(request(3, 2)), err_peer_urls_exist());
  ASSERT_EQ(begin(request(3)), Status());
  EXPECT_TRUE(begin(request(2, 5)).message().ends_with("cancel it with 'member remove 4'"));
  log.replacement.reset();
  EXPECT_TRUE(begin(request(4, 5)).message().starts_with("fairlead: only a voting member"));
}

TEST_F(ReplacementTest, OtherChangesKeepTheFormatsOfTheFirstRelease) {
  EXPECT_EQ(encode_change(request(0))[0], 1);
  EXPECT_EQ(encode_cluster_config(configuration_of(members), members, removed, log)[0], 3);
}

}  // namespace
}  // namespace fairlead::state
