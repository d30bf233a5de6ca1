#include "server/state/term_history.h"

#include <gtest/gtest.h>

namespace fairlead::state {
namespace {

TermLeader led(uint64_t term, uint64_t index, uint64_t leader, uint64_t start = 1) {
  return {Term(term), Index(index), MemberId(leader), start};
}

TEST(TermHistory, PrefixesAgree) {
  History a{Index(30), {led(1, 2, 1), led(2, 10, 2), led(4, 20, 1)}};
  History b{Index(15), {led(1, 2, 1), led(2, 10, 2)}};
  EXPECT_FALSE(TermHistory::contradiction(a, b));
  EXPECT_FALSE(TermHistory::contradiction(b, a));
  EXPECT_FALSE(TermHistory::contradiction(a, {})) << "release 0aa57c2 says nothing";
}

TEST(TermHistory, OneTermWithTwoLeadersIsAContradiction) {
  History a{Index(30), {led(1, 2, 1), led(3, 10, 2)}};
  History b{Index(30), {led(1, 2, 1), led(3, 10, 3)}};
  ASSERT_TRUE(TermHistory::contradiction(a, b));
  EXPECT_NE(TermHistory::contradiction(a, b)->find("term 3 from entry 10 on, led by 2"), std::string::npos);
  b.terms.back() = led(3, 10, 2, 9);  // the same member, after its vote was lost
  EXPECT_TRUE(TermHistory::contradiction(a, b));
  b.terms.pop_back();  // committed there without it
  EXPECT_TRUE(TermHistory::contradiction(a, b));
  b.applied = Index(9);
  EXPECT_FALSE(TermHistory::contradiction(a, b));
}

// A restarted member has applied little of what its log holds.
TEST(TermHistory, TwoLeadersOfATermContradictBeforeTheyAreApplied) {
  History a{Index(6), {led(1, 2, 1), led(2, 10, 3, 7)}};
  History b{Index(30), {led(1, 2, 1), led(2, 12, 3, 8)}};
  ASSERT_TRUE(TermHistory::contradiction(a, b));
  EXPECT_NE(TermHistory::contradiction(a, b)->find("a different restart"), std::string::npos);
  b.terms.back() = led(2, 10, 3, 7);
  EXPECT_FALSE(TermHistory::contradiction(a, b));
  b.terms.back() = led(3, 9, 2);  // entries that were never committed were overwritten
  EXPECT_FALSE(TermHistory::contradiction(a, b));
}

TEST(TermHistory, OtherEntriesWereCommittedInThePlaceOfATerm) {
  History here{Index(30), {led(1, 2, 1), led(3, 10, 2)}};
  History there{Index(6), {led(1, 2, 1), led(2, 10, 3)}};
  ASSERT_TRUE(TermHistory::overruled(here, there));
  EXPECT_NE(TermHistory::overruled(here, there)->find("the other log has term 2 from entry 10 on, led by 3"),
            std::string::npos);
  EXPECT_FALSE(TermHistory::overruled(there, here)) << "it has applied nothing there yet";
  here.applied = Index(9);
  EXPECT_FALSE(TermHistory::overruled(here, there));
}

// A full history drops its oldest terms.
TEST(TermHistory, IsBounded) {
  TermHistory long_one;
  for (uint64_t t = 1; t <= kTermsMax + 50; ++t) EXPECT_TRUE(long_one.add(led(t, t * 10, t % 3)));
  EXPECT_FALSE(long_one.add(led(5, 99999, 1)));
  EXPECT_EQ(long_one.terms().size(), kTermsMax);
  TermHistory loaded;
  ASSERT_TRUE(loaded.load(long_one.encode()).is_ok());
  EXPECT_EQ(loaded.terms(), long_one.terms());
  EXPECT_FALSE(loaded.load("x").is_ok());
  History young{Index(100), {led(1, 10, 1), led(2, 20, 2)}};
  EXPECT_FALSE(TermHistory::contradiction({Index(1 << 20), long_one.terms()}, young));
}

}  // namespace
}  // namespace fairlead::state
