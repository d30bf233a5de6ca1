#include <gtest/gtest.h>

#include "base/timeline/promotions.h"
#include "base/timeline/relation.h"

namespace fairlead {
namespace {

TEST(Ancestry, TheOldestTimelineIsDroppedAtTheLimit) {
  Ancestry ancestry;
  for (uint64_t id = 1; id <= Ancestry::kBranchesMax + 1; ++id) ancestry.add({id, Origin::kSwitchover});
  EXPECT_EQ(ancestry.root().id, 2U);
  EXPECT_EQ(*Ancestry::decode(ancestry.encode()), ancestry);
  EXPECT_EQ(Ancestry::decode(ancestry.encode() + Ancestry{{99}}.encode()).code(), Code::kDataLoss);
}

TEST(Ancestry, TestDataStaysTestDataUntilItIsRestored) {
  Ancestry ancestry{{1, Origin::kCreated}};
  EXPECT_FALSE(ancestry.is_test_data());
  for (const Origin origin : {Origin::kDrill, Origin::kQuorumRecovery, Origin::kSwitchover, Origin::kForcedPromotion}) {
    ancestry.add({ancestry.timeline() + 1, origin});
    EXPECT_TRUE(ancestry.is_test_data());
  }
  ancestry.add({9, Origin::kRestore});
  EXPECT_FALSE(ancestry.is_test_data());
}

TEST(Ancestry, ADrillReplacesNothing) {
  const Ancestry line{{1, Origin::kCreated}, {2, Origin::kSwitchover, 5}, {3, Origin::kDrill, 9}};
  EXPECT_EQ(line.replacement_of(1)->id, 2U);
  for (const uint64_t timeline : {2, 3, 7}) EXPECT_EQ(line.replacement_of(timeline), nullptr);
}

TEST(Ancestry, ALineEndsEachAncestorAtTheEarliestLaterBranch) {
  const Ancestry line{{1, Origin::kCreated}, {2, Origin::kSwitchover, 9, 9}, {3, Origin::kRestore, 6, 1006}};
  EXPECT_TRUE(line.contains(1, 6) && line.contains(3, 5000));
  EXPECT_FALSE(line.contains(1, 7) || line.contains(2, 7) || line.contains(4, 0));
  EXPECT_EQ(line.writer_of(6), 1U);
  EXPECT_EQ(line.writer_of(7), 0U);
  EXPECT_EQ(line.writer_of(1007), 3U);
}

TEST(Ancestry, IsDerivedFromThePromotionsOfAnEarlierRelease) {
  const std::vector<ReplicationTimeline> timelines = {{1}, {2, 5}, {3, 9, true}};
  Ancestry ancestry{{7, Origin::kCreated}};
  align_ancestry(ancestry, timelines);
  EXPECT_EQ(ancestry, (Ancestry{{1}, {2, Origin::kSwitchover, 5, 5}, {3, Origin::kForcedPromotion, 9, 9}}));
}

TEST(Relation, OfTwoPositions) {
  const Branch first{1, Origin::kCreated};
  const Ancestry parent{first}, promoted{first, {2, Origin::kForcedPromotion, 5}}, drill{first, {3, Origin::kDrill, 5}};
  struct Case {
    DataPosition data, other;
    Relation relation, reverse;
  };
  using enum Relation;
  for (const Case& c : std::vector<Case>{{{parent, 5}, {parent, 5}, kEqual, kEqual},
                                         {{parent, 6}, {parent, 5}, kAhead, kBehind},
                                         {{parent, 5}, {promoted, 9}, kReplaced, kAhead},
                                         {{parent, 6}, {promoted, 9}, kDiverged, kDiverged},
                                         {{parent, 5}, {drill, 9}, kBehind, kAhead},
                                         {{promoted, 9}, {drill, 9}, kDiverged, kDiverged},
                                         {{parent, 5}, {{{4, Origin::kCreated}}, 5}, kUnrelated, kUnrelated},
                                         {{parent, 5}, {{}, 5}, kUnknown, kUnknown}}) {
    EXPECT_EQ(relate(c.data, c.other), c.relation) << c.data.revision << " " << c.other.ancestry.timeline();
    EXPECT_EQ(relate(c.other, c.data), c.reverse) << c.data.revision << " " << c.other.ancestry.timeline();
  }
}

}  // namespace
}  // namespace fairlead
