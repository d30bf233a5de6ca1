// Random worlds: the planner drives a small model of a cluster while pods die, volumes vanish, reads are stale, writes
// are lost, and users delete things and change their mind about the size. Every decision is checked. At the end
// the world is left in peace and must come to rest in the right place.
#include <gtest/gtest.h>

#include "operator/plan/world_for_test.h"

namespace fairlead::plan {
namespace {

constexpr int kSeeds = 1000;

template <size_t... I>
void expect_all_seen(const std::set<std::string>& seen, std::index_sequence<I...>) {
  for (const auto& [name, elsewhere] : {std::pair{std::variant_alternative_t<I, Change>::kName,
                                                  CheckedInSim<std::variant_alternative_t<I, Change>>}...}) {
    EXPECT_TRUE(elsewhere || seen.count(std::string(name))) << name << " never happened";
  }
}

TEST(PlanProperty, NeverUnsafeAndComesToRest) {
  std::set<std::string> seen;
  int replaced = 0, deleted = 0;
  for (uint64_t seed = 1; seed <= kSeeds && !HasFailure(); ++seed) {
    World world(seed, static_cast<int>(seed % 8));
    world.run();
    seen.insert(world.seen_actions.begin(), world.seen_actions.end());
    replaced += world.replaced;
    deleted += world.deleted;
  }
  // A run that never lost or deleted anything proves little.
  EXPECT_GT(replaced, kSeeds / 4);
  EXPECT_GT(deleted, kSeeds / 20);
  expect_all_seen(seen, std::make_index_sequence<std::variant_size_v<Change>>());
}

}  // namespace
}  // namespace fairlead::plan
