#include "server/import/limit_list.h"

#include <gtest/gtest.h>

namespace fairlead::import {
namespace {

TEST(LimitList, ComesBackAsItWasWritten) {
  bolt::EtcdState state;
  add_limit_list({}, state);
  EXPECT_TRUE(state.fairlead.empty());
  const LimitList limits{{std::string("\0a", 2), {1, 2}}, {"b", {10'000, 5'000'000'000}}};
  add_limit_list(limits, state);
  EXPECT_EQ(*read_limit_list(state), limits);
}

TEST(LimitList, ADamagedOneIsRefused) {
  LimitList many;
  for (int i = 0; i <= 10'000; ++i) many.emplace(std::to_string(i), ListedLimit{1, 2});
  for (const LimitList& limits :
       {LimitList{{"k", ListedLimit{0, 2}}}, LimitList{{"k", ListedLimit{10'001, 2}}}, many}) {
    bolt::EtcdState state;
    add_limit_list(limits, state);
    EXPECT_EQ(read_limit_list(state).code(), Code::kDataLoss);
  }
  bolt::EtcdState cut;
  cut.fairlead["keep_versions"] = "\5ke";
  EXPECT_EQ(read_limit_list(cut).code(), Code::kDataLoss);
}

}  // namespace
}  // namespace fairlead::import
