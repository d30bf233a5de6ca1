#include "ctl/client/changes.h"

#include <gtest/gtest.h>

#include <vector>

namespace fairlead::ctl {
namespace {

std::vector<Change> puts_of(size_t count, size_t value_bytes) {
  return {count, Change{"k", std::string(value_bytes, 'v')}};
}

TEST(BatchLimit, BeginsWithinAServersDefaults) {
  EXPECT_EQ(BatchLimit().count(puts_of(5, 1)), 5U);
  EXPECT_EQ(BatchLimit().count(puts_of(500, 1)), 128U);
  EXPECT_EQ(BatchLimit().count(puts_of(5, 400'000)), 2U);
  EXPECT_EQ(BatchLimit().count(puts_of(2, 2'000'000)), 1U) << "only the server knows whether it fits";
}

TEST(BatchLimit, EachRefusalMakesTheBatchSmaller) {
  for (const bool too_many_bytes : {false, true}) {
    const std::vector<Change> changes = puts_of(100, 10);
    BatchLimit limit;
    for (const size_t wanted : {50, 25, 12, 6, 3, 1}) {
      limit.shrink(std::span(changes).first(limit.count(changes)), too_many_bytes);
      EXPECT_EQ(limit.count(changes), wanted);
    }
  }
}

TEST(ShellWord, QuotesWhatAShellWouldRead) {
  EXPECT_EQ(shell_quote("/app/a-b"), "/app/a-b");
  EXPECT_EQ(shell_quote("a b$'*"), "'a b$'\\''*'");
  EXPECT_EQ(shell_quote(""), "''");
}

}  // namespace
}  // namespace fairlead::ctl
