#include "operator/plan/pairs/pair_table.h"

#include "operator/plan/table.h"

namespace fairlead::plan {
namespace {

struct PairRow {
  OneOf<Own> own;
  OneOf<Source> source;
  OneOf<Position> position;
  OneOf<Wish> wish;
  PairAction action = {};
};

constexpr OneOf<Own> kNoMembers = {Own::kNew, Own::kUnchecked, Own::kRecreated, Own::kRestorable};
constexpr OneOf<Own> kNoData = {kNoMembers, Own::kAwaitsCopy, Own::kEmpty, Own::kLost};

constexpr PairRow kPairRows[] = {
    // A role that is stored with the data holds, unless a promotion has replaced it.
    {{Own::kStandby, Own::kTestData}, kAny, kAny, kAny, PairAction::kKeepRole},
    {Own::kPrimary, kAny, Position::kReplaced, kAny, PairAction::kDemote},

    // Beside a primary, only data that exists already may be served, and only if the user insists.
    {kNoData, Source::kPrimary, kAny, kAny, PairAction::kFollow},
    {Own::kServing, Source::kPrimary, kAny, kAny, PairAction::kAskSourceIsPrimary},
    {kAny, kAny, kAny, Wish::kConfirmed, PairAction::kServe},
    {Own::kPrimary, Source::kPrimary, kAny, kAny, PairAction::kAskSourceIsPrimary},
    {Own::kEmpty, kAny, kAny, Wish::kStandby, PairAction::kAwaitPrimary},

    // The standby may have the only copy of what this cluster has lost.
    {kNoData, Source::kCopy, kAny, kAny, PairAction::kAskSourceHasCopy},
    {Own::kPrimary, Source::kCopy, Position::kBehind, kAny, PairAction::kAskSourceHasCopy},

    // A cluster that waits for its copy gives up only if the spec has changed, and there is nothing to copy.
    {Own::kAwaitsCopy,
     {Source::kEmpty, Source::kEmptyGated, Source::kArchive},
     kAny,
     Wish::kPrimary,
     PairAction::kServe},
    {Own::kAwaitsCopy, kAny, kAny, kAny, PairAction::kAwaitPrimary},

    // Test data is never followed. It shows that this cluster has had data, so only a restore is safe.
    {Own::kUnchecked, {Source::kTestData, Source::kUnreachable}, kAny, kAny, PairAction::kWaitForStore},
    {Own::kRestorable, Source::kTestData, kAny, kAny, PairAction::kServe},
    {{kNoMembers, Own::kEmpty}, Source::kTestData, kAny, kAny, PairAction::kAskSourceIsTestData},

    // The first cluster of a pair is created before its source. For any other, the source may be the primary.
    {Own::kNew, Source::kUnreachable, kAny, Wish::kPrimary, PairAction::kServe},
    {Own::kNew, Source::kUnreachable, kAny, Wish::kStandby, PairAction::kAwaitPrimary},
    {kAny, Source::kUnreachable, kAny, kAny, PairAction::kAskUnreachable},

    // The source has no data. Clients may be about to write to it.
    {{Own::kPrimary, Own::kEmpty}, Source::kEmpty, kAny, kAny, PairAction::kAskSourceIsPrimary},
    {kNoMembers, kAny, kAny, Wish::kStandby, PairAction::kAwaitPrimary},

    // The source has answered, is no primary, and has nothing that this cluster needs.
    {kAny,
     {Source::kEmpty, Source::kEmptyGated, Source::kTestData, Source::kCopy, Source::kNoCopy},
     kAny,
     kAny,
     PairAction::kServe},
};

}  // namespace

PairAction decide_pair(const PairCase& pair) {
  for (const PairRow& row : kPairRows)
    if (row.own.has(pair.own) && row.source.has(pair.source) && row.position.has(pair.position) &&
        row.wish.has(pair.wish))
      return row.action;
  return PairAction::kAskUnreachable;  // An archive cannot say whether its cluster is a primary.
}

}  // namespace fairlead::plan
