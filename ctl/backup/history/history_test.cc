#include <gtest/gtest.h>

#include <deque>

#include "ctl/backup/history/choice.h"
#include "ctl/backup/history/confirmation.h"
#include "ctl/backup/history/conflicts.h"
#include "ctl/backup/history/endings.h"
#include "ctl/backup/history/retention.h"

namespace fairlead::history {

namespace {

using Indexes = std::vector<size_t>;

// Times are in seconds, and the store's clock agrees with the others unless a test changes it.
class History : public testing::Test {
 protected:
  static constexpr int64_t kDay = 86'400;

  void create(uint64_t id, int64_t at, Origin origin = Origin::kCreated) {
    timelines_.push_back({{{id, origin, 0, 0, at * 1000}}, 0});
  }
  void branch(uint64_t id, uint64_t parent, Origin origin, int64_t revision, int64_t at, int64_t bump = 0) {
    Ancestry child = line(parent);
    child.add({id, origin, revision, revision + bump, at * 1000});
    timelines_.emplace_back(child, at);
  }
  Item& generation(uint64_t timeline, int64_t first, int64_t last, int64_t from, int64_t to) {
    return items_.emplace_back(Item{.url = "item" + std::to_string(items_.size()),
                                    .timeline = timeline,
                                    .first_revision = first,
                                    .last_revision = last,
                                    .first_ms = from * 1000,
                                    .last_ms = to * 1000,
                                    .stored_at = to,
                                    .latest_ms = to * 1000});
  }
  Item& snapshot(uint64_t timeline, int64_t revision, int64_t at) {
    Item& item = generation(timeline, revision, revision, at, at);
    item.snapshot = true;
    return item;
  }

  Inventory inventory() const {
    Inventory inventory(now_ * 1000);
    for (const auto& [ancestry, stored_at] : timelines_) inventory.add_timeline(ancestry, stored_at);
    for (const Item& item : items_) inventory.add(item);
    return inventory;
  }
  Ancestry line(uint64_t timeline) const { return inventory().ancestry(timeline); }

  // Returns the first item of the first stage that has one, with the limit of its revision.
  std::string choice(const Request& request = {}) {
    const Result<std::vector<Stage>> stages = choose_history(inventory(), request);
    said_ = stages.status().message();
    if (!stages.is_ok()) return "refused";
    for (const Stage& stage : *stages) {
      said_ = stage.warning + stage.note + stage.advice;
      if (stage.generations.empty() && stage.snapshots.empty()) continue;
      return items_[stage.snapshots.empty() ? stage.generations.back() : stage.snapshots.front()].url +
             (stage.revision_max == INT64_MAX ? "" : " to " + std::to_string(stage.revision_max));
    }
    return "nothing";
  }
  bool says(const std::string& text) const { return said_.find(text) != std::string::npos; }
  uint64_t follows(uint64_t timeline) const { return timeline_to_follow(inventory(), timeline); }

  // Returns the name of the reason, or "current".
  std::string ending(uint64_t timeline) const {
    const std::optional<Ending> found = ending_of(inventory(), timeline);
    return found ? std::string(reason_name(found->reason)) : "current";
  }
  std::optional<Veto> veto(uint64_t timeline, EndReason reason) const {
    for (const Ending& possible : possible_endings(inventory(), timeline))
      if (possible.reason == reason) return possible.veto;
    return std::nullopt;
  }

  std::vector<Indexes> retained_lines(bool snapshots = true) const {
    return plan_retention(inventory(), snapshots).lines;
  }
  Indexes protected_items(bool snapshots = true) const {
    Indexes items;
    for (const auto& [item, why] : plan_retention(inventory(), snapshots).protected_items) items.push_back(item);
    return items;
  }

  int64_t now_ = 10 * kDay;
  std::deque<Item> items_;
  std::vector<std::pair<Ancestry, int64_t>> timelines_;
  std::string said_;
};

TEST_F(History, OnOneTimelineTheHigherRevisionIsLater) {
  create(1, 10);
  snapshot(1, 9, 20);
  snapshot(1, 5, 30).confirmed = false;
  EXPECT_EQ(choice(), "item0");
  EXPECT_EQ(protected_items(), Indexes{0});
}

TEST_F(History, AnEtcdThatRestartedEmptyDoesNotReplaceTheData) {
  snapshot(0, 9, 20);
  snapshot(0, 1, 30);
  EXPECT_EQ(choice(), "refused");
  snapshot(0, 3, 40);
  EXPECT_EQ(choice(), "item2");
  EXPECT_TRUE(says("revision 9: item0")) << said_;
  EXPECT_EQ(protected_items(), Indexes{0});
}

TEST_F(History, ALateBackupOfTheReplacedEtcdIsNotTheDefault) {
  branch(2, 1, Origin::kSwitchover, 4, 10);
  snapshot(2, 9, 20);
  snapshot(0, 4, 30);
  EXPECT_EQ(choice(), "refused");
  snapshot(0, 12, 40);  // The cluster has returned to etcd.
  EXPECT_EQ(choice(), "item2");
}

TEST_F(History, RetentionKeepsWritesThatNoLaterTimelineHas) {
  create(1, 10);
  snapshot(1, 5, 20);
  branch(2, 1, Origin::kRestore, 5, 40);
  snapshot(2, 6, 50);
  EXPECT_EQ(protected_items(), Indexes{1});
  snapshot(1, 9, 30);
  EXPECT_EQ(protected_items(), (Indexes{1, 2}));
}

TEST_F(History, BackupsOfADemotedClusterAreRetainedSeparately) {
  create(1, 10);
  branch(2, 1, Origin::kSwitchover, 5, 20);
  snapshot(2, 9, 30);
  snapshot(1, 5, 40).confirmed = false;
  EXPECT_EQ(retained_lines().front(), std::vector<size_t>{0});
}

TEST_F(History, BackupsOfAStalledStandbyAreRetainedSeparately) {
  create(1, 10);
  snapshot(1, 5, 20).confirmed = false;
  snapshot(1, 9, 30);
  snapshot(1, 5, 40).confirmed = false;
  EXPECT_EQ(retained_lines().front(), (std::vector<size_t>{0, 1}));
}

TEST_F(History, ALostPrimaryThatReturnedWithoutAWriteEndsAfterAWhile) {
  create(1, 10);
  generation(1, 2, 5, 20, 100);
  branch(2, 1, Origin::kForcedPromotion, 5, 50, 1000);
  generation(2, 1005, 1009, 60, 130);
  EXPECT_EQ(choice(), "refused");
  items_.back().last_ms = 300'000;
  items_.front().stored_at = 310;  // Its clock is behind.
  EXPECT_EQ(choice(), "refused");
  items_.front().stored_at = 100;
  EXPECT_EQ(choice(), "item1");
  items_.front().last_revision = 6;
  EXPECT_EQ(choice(), "refused");
}

TEST_F(History, APointFromBeforeARestoreOfEtcdIsNotUsedSilently) {
  generation(1, 2, 6, 10, 20);
  generation(1, 9, 12, 30, 40).epoch = 1;
  EXPECT_EQ(choice({.revision = 6}), "refused");
  EXPECT_NE(choice({.time_ms = 15'000}), "refused");
  EXPECT_TRUE(says("may have discarded")) << said_;
  EXPECT_EQ(choice({.revision = 10}), "item1");
  EXPECT_EQ(choice(), "item1");
  EXPECT_TRUE(says("replaced after item0")) << said_;
  EXPECT_EQ(protected_items(false), (Indexes{0, 1}));
}

TEST_F(History, RetentionKeepsTheLastBackupBeforeEachFallOfTheRevision) {
  for (const auto& [revision, at] : {std::pair{13, 10}, {5, 20}, {7, 30}, {1, 40}}) snapshot(0, revision, at);
  EXPECT_EQ(protected_items(), (Indexes{0, 2}));
}

TEST_F(History, ADrillDoesNotHideTheBackupsOfEtcd) {
  snapshot(0, 5, 10);
  branch(2, 1, Origin::kDrill, 5, 20, 1000);
  snapshot(2, 1009, 30);
  EXPECT_EQ(choice(), "item0");
}

TEST_F(History, AnArchivedStandbyThatWasStillEmptyIsNoRival) {
  create(1, 10);
  generation(1, 2, 9, 20, 90);
  create(2, 30);
  generation(2, 1, 1, 30, 50);
  EXPECT_EQ(choice(), "item0");
  EXPECT_EQ(choice({.time_ms = 40'000}), "item0");
}

TEST_F(History, AnArchiveShowsThatADiskWasReverted) {
  create(1, 10);
  snapshot(1, 24, 20);
  generation(1, 2, 7, 30, 40);
  EXPECT_EQ(choice(), "refused");
  EXPECT_TRUE(says("item0 (revision 24") && says("item1 (revision 7")) << said_;
  EXPECT_EQ(protected_items(), Indexes{0});
  items_[1].last_revision = 25;
  EXPECT_EQ(has_open_conflict(inventory(), 1), false);
}

TEST_F(History, AClusterThatRestartedEmptyDoesNotReplaceTheData) {
  create(1, 10);
  generation(1, 2, 9, 20, 30);
  create(2, 40);
  generation(2, 1, 1, 50, 60);
  EXPECT_EQ(choice(), "refused");
  EXPECT_EQ(choice({.line = line(1), .exact_line = true}), "item0");
  EXPECT_EQ(retained_lines(false).size(), 2u);
  branch(3, 1, Origin::kRestore, 9, 70);
  generation(3, 9, 12, 80, 90);
  EXPECT_EQ(choice(), "item2");
  items_[1].last_revision = 2;
  EXPECT_EQ(choice(), "refused");
}

TEST_F(History, AnAncestorCountsOnlyUpToTheBranch) {
  create(1, 10);
  generation(1, 2, 9, 20, 30);
  branch(2, 1, Origin::kRestore, 4, 40);
  EXPECT_EQ(choice(), "item0 to 4");
  EXPECT_TRUE(says("leaving behind")) << said_;
  EXPECT_EQ(choice({.revision = 4, .line = line(2)}), "item0 to 4");
  EXPECT_EQ(choice({.revision = 5, .line = line(2)}), "refused");
}

TEST_F(History, ATestCopyEndsNothingWhileItsParentIsRecorded) {
  create(1, 10);
  generation(1, 2, 9, 20, 60);
  branch(2, 1, Origin::kRestore, 4, 40);
  generation(2, 4, 7, 45, 70);
  EXPECT_EQ(choice(), "refused");
  EXPECT_EQ(choice({.time_ms = 50'000}), "refused");
  EXPECT_EQ(choice({.time_ms = 30'000}), "item0");
  EXPECT_EQ(choice({.revision = 6}), "refused");
  EXPECT_NE(choice({.revision = 4}), "refused");
  EXPECT_EQ(follows(1), 1u);
}

TEST_F(History, ABumpMakesRevisionsUnambiguous) {
  create(1, 10);
  generation(1, 2, 9, 20, 30);
  branch(2, 1, Origin::kRestore, 4, 40, 1000);
  generation(2, 1004, 1007, 45, 70);
  EXPECT_EQ(choice({.revision = 6}), "item0");
  EXPECT_TRUE(says("not in the history")) << said_;
}

TEST_F(History, AWrongClockEndsNothing) {
  create(1, 10);
  generation(1, 2, 9, 20, 30).stored_at = 60;  // Its clock is behind.
  branch(2, 1, Origin::kRestore, 4, 40);
  generation(2, 4, 7, 45, 70);
  EXPECT_EQ(choice(), "refused");
}

TEST_F(History, ADrillIsNeverTheDefault) {
  create(1, 10);
  branch(2, 1, Origin::kDrill, 9, 40, 1000);
  generation(2, 1009, 1020, 45, 70);
  EXPECT_EQ(choice(), "refused");
  generation(1, 2, 9, 20, 30);
  EXPECT_EQ(choice(), "item1");
  EXPECT_EQ(choice({.time_ms = 50'000}), "refused");
  EXPECT_EQ(follows(1), 1u);
}

TEST_F(History, AFollowerContinuesAfterASwitchoverButNotAfterARestore) {
  create(1, 10);
  generation(1, 2, 9, 20, 60);
  branch(2, 1, Origin::kSwitchover, 9, 40);
  EXPECT_EQ(follows(1), 1u);
  generation(2, 9, 12, 45, 70);
  branch(3, 2, Origin::kRestore, 12, 80);
  generation(3, 12, 15, 85, 90);
  EXPECT_EQ(follows(1), 2u);
  EXPECT_EQ(choice(), "item2");
}

TEST_F(History, UnknownAncestryIsOrderedByTime) {
  snapshot(0, 9, 20);
  snapshot(0, 3, 30);
  EXPECT_EQ(choice(), "item1");
  EXPECT_TRUE(says("does not record its ancestry")) << said_;
  create(1, 40, Origin::kUnknown);
  snapshot(1, 4, 50);
  EXPECT_EQ(choice(), "item2");
  snapshot(0, 5, 60);
  EXPECT_EQ(choice(), "item3");
}

TEST_F(History, BackupsOfAnOlderReleaseAreNotHiddenByAnEmptyCluster) {
  snapshot(0, 9, 20);
  create(1, 40);
  snapshot(1, 2, 50);
  EXPECT_EQ(choice(), "refused");
  EXPECT_EQ(protected_items(), (Indexes{0, 1}));
}

TEST_F(History, AMemberThatCanConfirmIsSaved) {
  const MemberState cut_off{false, true, 7}, behind{false, true, 5}, healthy{true, true, 9}, standby{true, false, 6};
  EXPECT_EQ(best_member(std::vector{cut_off, standby, healthy, healthy}), 2u);
  EXPECT_EQ(best_member(std::vector{cut_off, standby}), 1u);
  EXPECT_EQ(best_member(std::vector{behind, cut_off}), 1u);
  EXPECT_FALSE(is_confirmed(cut_off) || is_confirmed(standby));
}

TEST_F(History, OnlyAConfirmedBackupContradictsAnEarlierOne) {
  create(1, 10);
  snapshot(1, 9, 20);
  Item& later = snapshot(1, 5, 30);
  EXPECT_EQ(choice(), "refused");
  EXPECT_EQ(protected_items(), (Indexes{0, 1}));
  later.confirmed = false;
  EXPECT_EQ(choice(), "item0");
}

TEST_F(History, ASlowUploadIsNoConflict) {
  create(1, 10);
  snapshot(1, 5, 20).stored_at = 500;
  snapshot(1, 9, 30);
  EXPECT_EQ(choice(), "item1");
}

TEST_F(History, AConflictSurvivesACopyOfTheStore) {
  create(1, 10);
  snapshot(1, 9, 20).stored_at = 5001;
  snapshot(1, 5, 300).stored_at = 5000;
  EXPECT_EQ(choice(), "refused");
}

TEST_F(History, AConflictEndsWhenTheNewestBackupHasTheHighestRevision) {
  create(1, 10);
  snapshot(1, 9, 20);
  snapshot(1, 5, 30);
  snapshot(1, 10, 40);
  EXPECT_EQ(choice(), "item2");
  EXPECT_TRUE(says("item0, which is from before")) << said_;
}

TEST_F(History, ADisputedGenerationIsNotTheDefault) {
  create(1, 10);
  generation(1, 2, 9, 20, 30).disputed = true;
  EXPECT_EQ(choice(), "refused");
  EXPECT_EQ(choice({.line = line(1), .exact_line = true, .named = true}), "item0");
}

TEST_F(History, EachEndingHasItsReason) {
  create(1, 10);
  snapshot(1, 5, 20);
  branch(2, 1, Origin::kSwitchover, 5, 30);
  snapshot(2, 6, 40);
  branch(3, 2, Origin::kForcedPromotion, 6, 50);
  snapshot(2, 6, 60);
  snapshot(3, 7, 300);
  create(4, 310);
  snapshot(4, 1, 320).users = 1;
  branch(5, 3, Origin::kRestore, 4, 330);
  create(6, 340);
  snapshot(6, 1, 350);
  snapshot(5, 8, 360);
  EXPECT_EQ(ending(1), "Switchover");
  EXPECT_EQ(ending(2), "FailoverWithoutLoss");
  EXPECT_EQ(ending(3), "Successor");
  EXPECT_EQ(ending(4), "RestoreOverEmpty");
  EXPECT_EQ(ending(5), "current");
  EXPECT_EQ(ending(6), "DataAfterEmpty");
}

TEST_F(History, EachClockCanOnlyVeto) {
  create(1, 10);
  Item& last = snapshot(1, 5, 20);
  branch(2, 1, Origin::kRestore, 5, 30);
  EXPECT_EQ(ending(1), "Successor");
  last.stored_at = 40;
  EXPECT_EQ(veto(1, EndReason::kSuccessor), Veto::kStoredSinceStart);
  last.last_ms = 40'000;
  EXPECT_EQ(veto(1, EndReason::kSuccessor), Veto::kConfirmedSinceStart);
  last.confirmed = false;
  EXPECT_EQ(ending(1), "Successor");
  timelines_.back().first.own().began_ms = (now_ + kDay) * 1000;
  EXPECT_EQ(veto(1, EndReason::kSuccessor), Veto::kStartInFuture);
}

TEST_F(History, AnUnreadableGenerationStillVetoesACopyWhoseClockIsAhead) {
  create(1, 10);
  snapshot(1, 5, 20);
  branch(2, 1, Origin::kRestore, 5, 3630);
  timelines_.back().second = 30;
  Item& unreadable = generation(1, 0, 0, 0, 40);
  unreadable.complete = false;
  unreadable.broken = true;
  EXPECT_EQ(veto(1, EndReason::kSuccessor), Veto::kStoredSinceStart);
}

TEST_F(History, AClusterThatNeverHadKeysIsNotReportedAsLeftBehind) {
  create(1, 10);
  snapshot(1, 50, 100);
  create(2, 200);
  snapshot(2, 1, 250).users = 1;
  branch(3, 1, Origin::kRestore, 50, 300);
  snapshot(3, 52, 350);
  EXPECT_EQ(choice(), "item2");
  EXPECT_FALSE(says("leaving behind")) << said_;
}

TEST_F(History, TestDataStaysTestDataAfterAQuorumRecovery) {
  create(1, 10);
  snapshot(1, 5, 20);
  branch(2, 1, Origin::kDrill, 5, 30);
  branch(3, 2, Origin::kQuorumRecovery, 9, 40);
  snapshot(3, 12, 50);
  EXPECT_EQ(choice(), "item0");
  EXPECT_EQ(veto(1, EndReason::kSuccessor), Veto::kTestData);
}

TEST_F(History, AClusterWithOnlyV2KeysIsNotEmpty) {
  create(1, 10);
  snapshot(1, 1, 20).has_v2_writes = true;
  create(2, 30);
  snapshot(2, 2, 40);
  EXPECT_EQ(choice(), "refused");
  EXPECT_TRUE(says("v2 data")) << said_;
}

TEST_F(History, ARestoreWarnsOfADemotionUntilTheClusterIsConfirmedAgain) {
  create(1, 10);
  generation(1, 2, 9, 20, 30).demoted_ms = 35'000;
  EXPECT_EQ(choice(), "item0");
  EXPECT_TRUE(says("was demoted")) << said_;
  snapshot(1, 10, 40);
  choice();
  EXPECT_FALSE(says("was demoted")) << said_;
}

TEST_F(History, ATimelineIsKeptForADayAfterItSeemsToEnd) {
  create(1, 10);
  snapshot(1, 4, 20);
  snapshot(1, 5, 30);
  branch(2, 1, Origin::kRestore, 5, 40);
  snapshot(2, 6, 50);
  EXPECT_EQ(choice(), "item2");
  EXPECT_TRUE(says("--test-copy")) << said_;
  now_ = kDay;
  EXPECT_EQ(protected_items(), (Indexes{0, 1, 2}));
  now_ = kDay + 41;
  EXPECT_EQ(protected_items(), Indexes{2});
}

TEST_F(History, TheNoteOnARestoredClusterNeverAdvisesTestData) {
  create(1, 10);
  snapshot(1, 5, 20);
  branch(2, 1, Origin::kDrill, 5, 30);
  branch(3, 2, Origin::kRestore, 7, 40);
  snapshot(3, 8, 50);
  EXPECT_EQ(choice(), "item1");
  EXPECT_TRUE(says("--timeline 1,")) << said_;
}

TEST_F(History, ASwitchoverNeedsNoGracePeriod) {
  create(1, 10);
  snapshot(1, 5, 20);
  branch(2, 1, Origin::kSwitchover, 5, 30);
  snapshot(2, 6, 40);
  now_ = 50;
  EXPECT_EQ(protected_items(), Indexes{1});
}

TEST_F(History, ABackupFromTheFutureIsKeptAndTakesNoPlace) {
  create(1, 10);
  snapshot(1, 3, 400 * kDay).stored_at = 20;
  snapshot(1, 5, 30);
  EXPECT_EQ(choice(), "item1");
  EXPECT_EQ(retained_lines(), std::vector<Indexes>{{1}});
  EXPECT_EQ(protected_items(), (Indexes{0, 1}));
}

TEST_F(History, TheAdviceForAMissingTimeNamesTheLastBackupBeforeIt) {
  create(1, 10);
  generation(1, 2, 3, 20, 30);
  snapshot(1, 4, 40);
  snapshot(1, 5, 60);
  create(2, 45);
  generation(2, 1, 1, 46, 70);
  EXPECT_EQ(choice({.time_ms = 50'000}), "refused");
  EXPECT_TRUE(says("item1") && !says("item2") && !says("item3")) << said_;
}

}  // namespace

}  // namespace fairlead::history
