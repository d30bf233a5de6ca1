#include "ctl/backup/history/history.h"

#include <gtest/gtest.h>

#include <set>

namespace fairlead::archive {

namespace {

using state::Origin;

// Times are in seconds, and the store's clock agrees with the others unless a test changes it.
class History : public testing::Test {
 protected:
  void create(uint64_t id, int64_t at, Origin origin = Origin::kCreated) {
    inventory_.add_timeline({{id, origin, 0, 0, at * 1000}});
  }
  void branch(uint64_t id, uint64_t parent, Origin origin, int64_t revision, int64_t at, int64_t bump = 0) {
    state::Ancestry line = inventory_.ancestry(parent);
    line.push_back({id, origin, revision, revision + bump, at * 1000});
    inventory_.add_timeline(line, at);
  }
  Item& generation(uint64_t timeline, int64_t first, int64_t last, int64_t from, int64_t to) {
    return inventory_.items.emplace_back(Item{.url = "item" + std::to_string(inventory_.items.size()),
                                              .timeline = timeline,
                                              .first_revision = first,
                                              .last_revision = last,
                                              .first_ms = from * 1000,
                                              .last_ms = to * 1000,
                                              .latest_ms = to * 1000,
                                              .stored_at = to});
  }
  Item& snapshot(uint64_t timeline, int64_t revision, int64_t at) {
    Item& item = generation(timeline, revision, revision, at, at);
    item.snapshot = true;
    return item;
  }

  // Returns the first item of the first stage that has one, with the limit of its revision.
  std::string choice(Request request = {}) {
    request.now_ms = kNowMs;
    const Result<std::vector<Stage>> stages = choose_history(inventory_, request);
    if (!stages.is_ok()) return "refused";
    for (const Stage& stage : *stages) {
      if (stage.generations.empty() && stage.snapshots.empty()) continue;
      warning_ = stage.warning;
      return inventory_.items[stage.snapshots.empty() ? stage.generations.back() : stage.snapshots.front()].url +
             (stage.revision_max == INT64_MAX ? "" : " to " + std::to_string(stage.revision_max));
    }
    return "nothing";
  }
  uint64_t follows(uint64_t timeline) { return timeline_to_follow(inventory_, inventory_.ancestry(timeline), kNowMs); }

  static constexpr int64_t kNowMs = 1'000'000;
  Inventory inventory_;
  std::string warning_;
};

TEST_F(History, OnOneTimelineTheHigherRevisionIsLater) {
  create(1, 10);
  snapshot(1, 9, 20);
  snapshot(1, 5, 30).primary = false;
  EXPECT_EQ(choice(), "item0");
  EXPECT_EQ(lines_to_retain(inventory_, true, kNowMs).at(0).latest, 0u);
}

TEST_F(History, AnEtcdThatRestartedEmptyDoesNotReplaceTheData) {
  snapshot(0, 9, 20);
  snapshot(0, 1, 30);
  EXPECT_EQ(choice(), "refused");
  snapshot(0, 3, 40);
  EXPECT_EQ(choice(), "item2");
  EXPECT_NE(warning_.find("revision 9: item0"), std::string::npos);
  EXPECT_EQ(lines_to_retain(inventory_, true, kNowMs).back().latest, 0u);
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
  EXPECT_EQ(lines_to_retain(inventory_, true, kNowMs).size(), 1u);
  snapshot(1, 9, 30);
  EXPECT_EQ(lines_to_retain(inventory_, true, kNowMs).back().latest, 2u);
}

TEST_F(History, BackupsOfADemotedClusterAreRetainedSeparately) {
  create(1, 10);
  branch(2, 1, Origin::kSwitchover, 5, 20);
  snapshot(2, 9, 30);
  snapshot(1, 5, 40).primary = false;
  EXPECT_EQ(lines_to_retain(inventory_, true, kNowMs).front().items, std::vector<size_t>{0});
}

TEST_F(History, BackupsOfAStalledStandbyAreRetainedSeparately) {
  create(1, 10);
  snapshot(1, 5, 20).primary = false;
  snapshot(1, 9, 30);
  snapshot(1, 5, 40).primary = false;
  EXPECT_EQ(lines_to_retain(inventory_, true, kNowMs).front().items, (std::vector<size_t>{0, 1}));
}

TEST_F(History, ALostPrimaryThatReturnedWithoutAWriteEndsAfterAWhile) {
  create(1, 10);
  generation(1, 2, 5, 20, 100);
  branch(2, 1, Origin::kForcedPromotion, 5, 50, 1000);
  generation(2, 1005, 1009, 60, 130);
  EXPECT_EQ(choice(), "refused");
  inventory_.items.back().last_ms = 300'000;
  EXPECT_EQ(choice(), "item1");
  inventory_.items.front().last_revision = 6;
  EXPECT_EQ(choice(), "refused");
}

TEST_F(History, APointFromBeforeARestoreOfEtcdIsNotUsedSilently) {
  generation(1, 2, 6, 10, 20);
  generation(1, 9, 12, 30, 40).epoch = 1;
  EXPECT_EQ(choice({.revision = 6}), "refused");
  EXPECT_NE(choice({.time_ms = 15'000}), "refused");
  EXPECT_NE(warning_.find("may have discarded"), std::string::npos);
  EXPECT_EQ(choice({.revision = 10}), "item1");
  EXPECT_EQ(choice(), "item1");
  EXPECT_NE(warning_.find("replaced after item0"), std::string::npos);
  EXPECT_EQ(lines_to_retain(inventory_, false, kNowMs).back().latest, 0u);
}

TEST_F(History, RetentionKeepsTheLastBackupBeforeEachFallOfTheRevision) {
  for (const auto& [revision, at] : {std::pair{13, 10}, {5, 20}, {7, 30}, {1, 40}}) snapshot(0, revision, at);
  std::set<size_t> kept;
  for (const RetainedLine& line : lines_to_retain(inventory_, true, kNowMs))
    if (line.latest) kept.insert(*line.latest);
  EXPECT_EQ(kept, (std::set<size_t>{0, 2}));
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
  EXPECT_EQ(choice(), "item1");
  EXPECT_NE(warning_.find("item0, which is from before"), std::string::npos);
}

TEST_F(History, AClusterThatRestartedEmptyDoesNotReplaceTheData) {
  create(1, 10);
  generation(1, 2, 9, 20, 30);
  create(2, 40);
  generation(2, 1, 1, 50, 60);
  EXPECT_EQ(choice(), "refused");
  EXPECT_EQ(choice({.line = inventory_.ancestry(1), .exact_line = true}), "item0");
  EXPECT_EQ(lines_to_retain(inventory_, false, kNowMs).size(), 2u);
  branch(3, 1, Origin::kRestore, 9, 70);
  generation(3, 9, 12, 80, 90);
  EXPECT_EQ(choice(), "item2");
  inventory_.items[1].last_revision = 2;
  EXPECT_EQ(choice(), "refused");
}

TEST_F(History, AnAncestorCountsOnlyUpToTheBranch) {
  create(1, 10);
  generation(1, 2, 9, 20, 30);
  branch(2, 1, Origin::kRestore, 4, 40);
  EXPECT_EQ(choice(), "item0 to 4");
  EXPECT_NE(warning_.find("leaving behind"), std::string::npos);
  EXPECT_EQ(choice({.revision = 4, .line = inventory_.ancestry(2)}), "item0 to 4");
  EXPECT_EQ(choice({.revision = 5, .line = inventory_.ancestry(2)}), "refused");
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
  EXPECT_NE(warning_.find("not in the history"), std::string::npos);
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
  EXPECT_NE(warning_.find("does not record its ancestry"), std::string::npos);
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
  EXPECT_EQ(lines_to_retain(inventory_, true, kNowMs).back().latest, 0u);
}

}  // namespace

}  // namespace fairlead::archive
